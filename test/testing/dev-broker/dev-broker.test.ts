/** The dev broker's life: where it listens, what it refuses, its brokers' deaths and returns, and its end. */
import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, expect, test } from 'vitest'
import { isCoordinationError } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { freePort } from '../../support/free-ports.js'
import { startReservedBroker } from '../../support/reserved-broker.js'
import { WireConnection, WireWriter } from '../../support/wire.js'
import { respond, ScriptedServing } from './scripted-serving.js'

const nothing = Buffer.alloc(0)
const apiVersions = respond({ errorCode: 0, apis: [], features: new Map() })

/** Options as a caller without types may give them. */
async function refusalOf(options: object): Promise<string> {
  try {
    const broker = await startDevBroker(options)
    await broker.close()
    return 'it started'
  } catch (error) {
    return isCoordinationError(error, 'CONFIG')
      ? `${error.option}: ${error.message}`
      : `another error: ${String(error)}`
  }
}

async function isServed(address: string): Promise<boolean> {
  const connection = await WireConnection.open(address)
  try {
    return (await connection.request('ApiVersions', 0, nothing)).int16() === 0
  } finally {
    connection.close()
  }
}

/** Resolves when a connection can be made to what has just come back. */
async function untilServed(address: string): Promise<void> {
  for (;;) {
    try {
      if (await isServed(address)) return
    } catch {}
  }
}

describe('startDevBroker', () => {
  test('listens on the loopback address, one port a broker, and warns that it keeps nothing', async () => {
    const lines: string[] = []
    const log = (_fields: object, message: string): void => void lines.push(message)
    await using broker = await startDevBroker({ brokers: 3, logger: { info: log, warn: log } })
    expect(broker.bootstrap).toHaveLength(3)
    for (const address of broker.bootstrap) {
      expect(address).toMatch(/^127\.0\.0\.1:\d+$/)
      expect(await isServed(address)).toBe(true)
    }
    expect(lines.join()).toMatch(/for development only, it KEEPS NOTHING/)
  })

  test('puts its brokers on the ports that follow the first', async () => {
    const port = await freePort(2)
    await using broker = await startDevBroker({ port, brokers: 2 })
    expect(broker.bootstrap).toEqual([`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`])
  })

  test('tells clients where its brokers listen, whatever the cluster says of itself', async () => {
    const cluster: ScriptedServing = new ScriptedServing(
      () => respond({ brokers: cluster.nodes, clusterId: null, controllerId: 1, topics: [] }),
      2,
    )
    await using broker = await startDevBroker({ cluster })
    const connection = await WireConnection.open(broker.bootstrap[1] ?? '')
    const reader = await connection.request('Metadata', 0, new WireWriter().array([], () => {}).toBuffer())
    const told = reader.array((one) => [one.int32(), `${one.string()}:${one.int32()}`])
    expect(told).toEqual([
      [1, broker.bootstrap[0]],
      [2, broker.bootstrap[1]],
    ])
    expect(cluster.asked[0]?.nodeId).toBe(2)
    connection.close()
  })

  test.each([
    [
      { host: '0.0.0.0' },
      'host: Unknown option host for startDevBroker. Allowed: cluster, port, brokers, transactionVersion, logger; a dev broker has no passwords',
    ],
    [{ ports: 1 }, 'ports: Unknown option ports for startDevBroker. Did you mean port?'],
    [{ brokers: 0 }, 'brokers: brokers is 0, wanted a whole number from 1 to 9'],
    [{ brokers: 10 }, 'brokers: brokers is 10'],
    [{ port: -1 }, 'port: port is -1'],
    [{ port: 65_535, brokers: 2 }, 'port: port is 65535, wanted 0 for free ports, or a whole number from 1 to 65534'],
    [{ port: '9092' }, 'port: port is "9092"'],
    [{ transactionVersion: 3 }, 'transactionVersion: transactionVersion is 3, wanted 0 or 2'],
    [
      { cluster: new ScriptedServing(() => apiVersions), brokers: 2 },
      'brokers: brokers cannot be combined with the option cluster',
    ],
  ])('refuses %j', async (options, reason) => {
    expect(await refusalOf(options)).toContain(reason)
  })

  test('names the port that is in use, and leaves none of its own open', async () => {
    const taken = (await freePort(2)) + 1
    const holder = createServer().listen(taken, '127.0.0.1')
    await once(holder, 'listening')
    try {
      const refusal = await refusalOf({ port: taken - 1, brokers: 2 })
      expect(refusal).toContain(`Cannot listen on 127.0.0.1:${taken}: the port is in use; choose another one, or 0`)
      await expect(WireConnection.open(`127.0.0.1:${taken - 1}`)).rejects.toThrow('ECONNREFUSED')
    } finally {
      holder.close()
    }
  })

  test('goes on where a logger throws', async () => {
    const fail = (): never => {
      throw new Error('a broken logger')
    }
    await using broker = await startDevBroker({ logger: { info: fail, warn: fail } })
    expect(await isServed(broker.bootstrap[0] ?? '')).toBe(true)
  })
})

describe('a broker that goes down', () => {
  test('closes its connections and its port alone, and comes back on the same port', async () => {
    const cluster = new ScriptedServing(() => apiVersions, 2)
    await using broker = await startReservedBroker({ cluster })
    const [first = '', second = ''] = broker.bootstrap
    const lost = await WireConnection.open(first)
    const kept = await WireConnection.open(second)

    for (let round = 0; round < 5; round += 1) {
      cluster.goDown(1)
      await lost.closed
      await expect(WireConnection.open(first)).rejects.toThrow('ECONNREFUSED')
      expect((await kept.request('ApiVersions', 0, nothing)).int16()).toBe(0)
      cluster.comeBack(1)
      await untilServed(first)
    }
    kept.close()
  })

  test('and comes back in the same moment is served', async () => {
    const cluster = new ScriptedServing(() => apiVersions)
    await using broker = await startReservedBroker({ cluster })
    const [address = ''] = broker.bootstrap
    for (let round = 0; round < 20; round += 1) {
      cluster.goDown(1)
      cluster.comeBack(1)
    }
    await untilServed(address)
  })

  test('waits for its port where somebody else has it meanwhile', async () => {
    const cluster = new ScriptedServing(() => apiVersions)
    await using broker = await startReservedBroker({ cluster })
    const [address = ''] = broker.bootstrap
    cluster.goDown(1)
    const holder = createServer((socket) => socket.destroy()).listen(Number(address.split(':')[1]), '127.0.0.1')
    await once(holder, 'listening')
    cluster.comeBack(1)
    await expect(isServed(address)).rejects.toThrow()
    holder.close()
    await untilServed(address)
  })

  test('was down from the beginning cannot be reached until it comes up', async () => {
    const cluster = new ScriptedServing(() => apiVersions)
    cluster.goDown(1)
    await using broker = await startReservedBroker({ cluster })
    const [address = ''] = broker.bootstrap
    await expect(WireConnection.open(address)).rejects.toThrow('ECONNREFUSED')
    cluster.comeBack(1)
    await untilServed(address)
  })
})

describe('close', () => {
  test('ends connections, requests in flight and ports at once, and may be called again', async () => {
    const cluster = new ScriptedServing(() => new Promise(() => {}), 2)
    const broker = await startReservedBroker({ cluster })
    const connections = await Promise.all(broker.bootstrap.map((address) => WireConnection.open(address)))
    const waiting = connections.map((connection) => connection.request('ApiVersions', 0, nothing))
    await cluster.arrived(2)
    const ended = Promise.allSettled(waiting)
    await Promise.all([broker.close(), broker.close()])
    await broker.close()
    expect((await ended).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    await Promise.all(connections.map(({ closed }) => closed))
    for (const address of broker.bootstrap) await expect(WireConnection.open(address)).rejects.toThrow('ECONNREFUSED')
    expect(cluster.listenerCount).toBe(0)
  })

  test('while a broker is down leaves it down', async () => {
    const cluster = new ScriptedServing(() => apiVersions)
    const broker = await startReservedBroker({ cluster })
    cluster.goDown(1)
    cluster.comeBack(1)
    await broker.close()
    cluster.comeBack(1)
    await expect(WireConnection.open(broker.bootstrap[0] ?? '')).rejects.toThrow('ECONNREFUSED')
  })
})
