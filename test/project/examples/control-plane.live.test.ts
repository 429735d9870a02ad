/** Three replicas of `examples/control-plane` on real Kafka, as its guide prints them. Java's consumer is the judge. */
import { Readable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { isLongForm, tell } from '../../support/form.js'
import { freePorts } from '../../support/free-ports.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import {
  blocksOf,
  createTopicsAt,
  obeyedBy,
  post,
  runIn,
  type Started,
  startDevice,
  startNetwork,
  startReplica,
  untilReady,
  useProject,
} from './control-plane-site.js'

const [, , , curl = ''] = blocksOf('## Run it')
const project = useProject()
/** Makes a replica throw an uncaught exception at SIGWINCH. */
const throwing = "--import=data:text/javascript,process.on('SIGWINCH',()=>{throw(Error('planted'))})"

test('the copy compiles strictly, and its own tests pass', async () => {
  expect(await runIn(project, blocksOf('## Test it').join(), { NO_COLOR: '1' })).toMatch(/Tests +5 passed/)
})

const oneBroker = { nodes: 1, transactionVersion: 2 } as const
const kinds = isLongForm ? [oneBroker, { nodes: 3, transactionVersion: 0 } as const] : [oneBroker]

// The example's names are fixed, so each test needs a cluster of its own.
describe.each(kinds)('on $nodes broker(s)', (kind) => {
  describeWithOwnKafka('three replicas', kind, (cluster) => {
    test('make each device obey each of 5,000 commands once and in order, through every fault', async () => {
      const KAFKA_BROKERS = cluster().bootstrap.join()
      await createTopicsAt(project, KAFKA_BROKERS)
      const [devicePorts, ports, network] = await Promise.all([freePorts(4), freePorts(3), startNetwork()])
      const devices = await Promise.all(devicePorts.map((port) => startDevice(project, port)))
      const start = (sender: number): Promise<Started> => {
        const DEVICES = devicePorts.map((port, index) => `d${index}=${network.url}/${sender}/${port}`).join()
        return startReplica(project, ports[sender] ?? 0, { KAFKA_BROKERS, DEVICES, NODE_OPTIONS: throwing })
      }
      const replicas = await Promise.all([0, 1, 2].map(start))

      const [callers, each] = [20, 250]
      const idsOf = (caller: number): readonly string[] => Array.from({ length: each }, (_, n) => `c${caller}-${n}`)
      const responses: Record<string, number> = {}
      let hurries = false
      let isOver = false
      onTestFinished(() => {
        isOver = true
      })
      async function call(caller: number): Promise<void> {
        let turn = caller
        for (const [n, id] of idsOf(caller).entries()) {
          // The last commands wait, so that every fault meets some.
          while (n === each - 10 && !hurries && !isOver) await delay(100)
          const body = JSON.stringify({ id, device: `d${caller % devices.length}`, action: `move ${id}` })
          // Every tenth 202 counts as lost.
          for (let wanted = n % 10 === 0 ? 2 : 1; wanted > 0 && !isOver; await delay(hurries ? 0 : 400)) {
            const status = await post(ports[turn++ % ports.length], body, 2_000).then(
              async (response) => (await response.text()) && response.status,
              () => 'none',
            )
            responses[status] = (responses[status] ?? 0) + 1
            if (status === 202) wanted -= 1
          }
        }
      }
      const called = Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)))

      const takeovers: Record<string, number> = {}
      const newestTerm = (): number =>
        Math.max(
          ...devices.map(({ output }) =>
            Number(
              output()
                .match(/(?<=in term )\d+/g)
                ?.at(-1) ?? -1,
            ),
          ),
        )
      /** Signals the leader while one of its requests is in flight, and waits until a device obeys its successor. */
      async function strike(signal: NodeJS.Signals, isReleased: boolean) {
        const held = await network.holdNext()
        const [term, at] = [newestTerm(), performance.now()]
        replicas[held.sender]?.process.kill(signal)
        if (isReleased) held.release()
        await eventually(() => newestTerm() > term)
        takeovers[signal] = Math.round(performance.now() - at)
        return held
      }
      await eventually(() => devices.every((device) => obeyedBy(device).length > 20))

      const killed = await strike('SIGKILL', true)
      replicas[killed.sender] = await start(killed.sender)

      const late = await strike('SIGSTOP', false)
      const output = (): string => devices.map((device) => device.output()).join('')
      await eventually(() => output().includes(`obeys ${late.id} `))
      late.release()
      await eventually(() => expect(output()).toMatch(new RegExp(`^refuses ${late.id}: term \\d+ is over$`, 'm')))
      replicas[late.sender]?.process.kill('SIGCONT')

      const thrown = await strike('SIGWINCH', true)
      expect(await replicas[thrown.sender]?.ended).toBe(1)
      replicas[thrown.sender] = await start(thrown.sender)

      for (const [sender, replica] of replicas.entries()) {
        replica.process.kill('SIGTERM')
        expect(await replica.ended, replica.output()).toBe(0)
        replicas[sender] = await start(sender)
      }
      hurries = true
      await called
      await eventually(() => devices.flatMap(obeyedBy).length >= callers * each)

      const committed = await readByJava(cluster().bootstrap, ['commands'])
      expect(committed).toHaveLength(callers * each)
      for (const [index, device] of devices.entries()) {
        const own = committed.filter(({ key }) => key === `d${index}`)
        expect(obeyedBy(device).map((id) => `move ${id}`)).toEqual(own.map(({ value }) => value))
      }
      const obeyed = devices.flatMap(obeyedBy)
      for (let caller = 0; caller < callers; caller++) {
        expect(obeyed.filter((id) => id.startsWith(`c${caller}-`))).toEqual(idsOf(caller))
      }
      tell(`responses: ${JSON.stringify(responses)}; takeovers in ms: ${JSON.stringify(takeovers)}`)
    })
  })
})

describeWithOwnKafka('one replica', oneBroker, (cluster) => {
  test('refuses bad bodies, passes an offline device, and outlasts an outage of Kafka', async () => {
    const KAFKA_BROKERS = cluster().bootstrap.join()
    for (const _time of ['first', 'second']) await createTopicsAt(project, KAFKA_BROKERS)
    const [port = 0, pumpPort = 0, valvePort = 0] = await freePorts(3)
    const pump = await startDevice(project, pumpPort)
    const DEVICES = `pump=http://127.0.0.1:${pumpPort}, valve=http://127.0.0.1:${valvePort}`
    const replica = await startReplica(project, port, { KAFKA_BROKERS, DEVICES })
    const command = (id: unknown, more: object = {}): string =>
      JSON.stringify({ id, device: 'pump', action: 'open', ...more })
    const large = command('large', { action: 'x'.repeat(1_000_000) })

    for (const [body, status, said] of [
      ['', 400, 'must be JSON'],
      [Buffer.from(command('latin', { action: 'öffne' }), 'latin1'), 400, 'UTF-8'],
      ['null', 400, 'JSON object'],
      [command(7), 400, 'id must be'],
      [command('a\r\nb'), 400, 'id must be'],
      [command('c', { device: 'constructor' }), 400, 'one of pump, valve'],
      [command('c', { action: {} }), 400, 'action must be'],
      [command('c', { speed: 1 }), 400, '"speed" is unknown'],
      [large, 413, '16384 bytes'],
      [Readable.toWeb(Readable.from([Buffer.from(large)])) as ReadableStream, 413, '16384 bytes'],
      [`\ufeff${command('v1', { device: 'valve', action: 'öffne ✓' })}`, 202, 'Accepted'],
    ] as const) {
      const response = await post(port, body)
      expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(said)])
    }
    expect(await runIn(project, curl.replace('3002', String(port)))).toBe('Accepted\n')
    await eventually(() => expect(obeyedBy(pump)).toEqual(['c1']))
    const valve = await startDevice(project, valvePort)
    await eventually(() => expect(valve.output()).toMatch(/obeys v1 in term \d+: öffne ✓/))

    const [node] = cluster().nodes
    const outages = {
      frozen: [() => node?.pause(), () => node?.resume()],
      dead: [() => node?.kill(), () => node?.start()],
    } as const
    for (const [id, [begin, end]] of Object.entries(outages)) {
      await begin()
      const refused = await post(port, command(id))
      expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining('may have stored it')])
      await untilReady(replica, port)
      await end()
      await eventually(async () => (await post(port, command(id))).status === 202)
    }
    await post(port, command('last'))
    await eventually(() => expect(obeyedBy(pump), replica.output()).toEqual(['c1', 'frozen', 'dead', 'last']))
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
    expect(metrics).toMatch(/control_plane_requests_total{status="413"} 2\n/)
    expect(metrics).toMatch(/mandate_held{role="control-plane"} 1\n/)

    await node?.pause()
    await post(port, command('cut'))
    replica.process.kill('SIGTERM')
    const code = await replica.ended
    await node?.resume()
    expect(code, replica.output()).toBe(0)
  })
})
