/** `gracefulShutdown` in processes that get signals. The wallets of `test/project/examples` cover NestJS. */
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { eventually } from '../support/eventually.js'
import { isLongForm, tell } from '../support/form.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { freePort } from '../support/free-ports.js'
import { ownLoopback } from '../support/own-loopback.js'
import { Program } from '../support/program.js'

interface Pod {
  readonly host: string
  readonly port: number
  readonly program: Program
}

/** A shutdown that waits for this timeout fails its test. */
const neverMs = 3_600_000

async function startKafka() {
  const cluster = new MemoryCluster()
  cluster.createTopic('counted')
  const broker = await startDevBroker({ cluster })
  const proxy = await startFrameProxy(broker.bootstrap)
  onTestFinished(() => proxy.close().then(() => broker.close()))
  return { cluster, proxy, brokers: proxy.bootstrap }
}

async function startPod(brokers: readonly string[], args: string[], stopMs: number, until = /joined/): Promise<Pod> {
  const [host, port] = [ownLoopback(), await freePort()]
  const variables = { HOST: host, PORT: String(port), STOP_MS: String(stopMs) }
  const program = new Program('build/test/shutdown/programs/service.js', brokers, args, variables)
  onTestFinished(() => program.end())
  await program.line(until)
  return { host, port, program }
}

function call({ host, port }: Pod, path: string, more: object = { agent: false }): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => get({ host, port, path, ...more }, resolve).on('error', reject))
}

/** Returns how to send the rest of the request, which resolves with the whole response. */
async function beginEcho({ host, port, program }: Pod): Promise<() => Promise<string>> {
  const socket = connect(port, host)
  const response = text(socket).catch(String)
  socket.write('POST /echo HTTP/1.1\r\nHost: pod\r\nContent-Length: 2\r\n\r\no')
  await program.line(/echo began/)
  return () => {
    socket.write('k')
    return response
  }
}

const untilRefused = (pod: Pod): Promise<unknown> =>
  eventually(() => expect(call(pod, '/echo').then(text)).rejects.toMatchObject({ code: 'ECONNREFUSED' }))

const closedEcho = /^HTTP\/1.1 200 .*\r\nConnection: close\r\n.*ok$/is

test.each(['node:http', 'express', 'fastify'])('%s stops under load, and no connection holds it up', async (kind) => {
  const { cluster, brokers } = await startKafka()
  const [a, b] = await Promise.all([startPod(brokers, [kind], neverMs), startPod(brokers, [kind], neverMs)])
  await call(a, '/count/of-a/first-a').then(text)
  await call(b, '/count/of-b/first-b').then(text)
  expect(await call(b, '/abort/of-a').then(text)).toBe('aborted')
  // Of no entity, of a local one, and tunnelled in each direction.
  for (const [{ host, port }, name] of [
    [a, ''],
    [a, 'of-a'],
    [a, 'of-b'],
    [b, 'of-a'],
  ] as const)
    await once(new WebSocket(`ws://${host}:${port}/${name}`), 'open')
  await once(connect(a.port, a.host).resume(), 'connect')
  const events = await call(a, '/events', { agent: false, headers: { accept: 'text/event-stream' } })
  events.on('error', () => undefined).resume()
  const finishEcho = await beginEcho(a)

  const acknowledged = ['first-a', 'first-b']
  let isLoaded = true
  onTestFinished(() => {
    isLoaded = false
  })
  const callers = Array.from({ length: 8 }, async (_, caller) => {
    const agent = new Agent({ keepAlive: true })
    let pod = caller < 6 ? a : b
    for (let n = 0; isLoaded; n++) {
      const id = `${caller}-${n}`
      await eventually(async () => {
        const response = await call(pod, `/count/of-${'ab'[n % 2]}/${id}`, { agent }).catch(() => undefined)
        if (response === undefined) pod = b
        return response?.resume().statusCode === 200
      })
      acknowledged.push(id)
    }
    agent.destroy()
  })
  await eventually(() => acknowledged.length > 50)

  const signalledAt = performance.now()
  a.program.signal('SIGTERM')
  await untilRefused(a)
  a.program.signal('SIGTERM')
  expect(await finishEcho()).toMatch(closedEcho)
  expect(await a.program.ended, a.program.output).toBe(0)
  tell(`${kind} exited after ${Math.round(performance.now() - signalledAt)} ms`)
  expect(a.program.lines.at(-1)).toBe('cleaned up')
  expect(a.program.stderr).not.toContain('still alive')
  isLoaded = false
  await Promise.all(callers)
  const committed = cluster.committed('counted').map(({ value }) => String(value))
  expect(committed.toSorted()).toEqual(acknowledged.toSorted())
})

const outages = [
  ['fastify', 'frozen'],
  ['node:http', 'down'],
]
const moreOutages = [
  ['fastify', 'down'],
  ['node:http', 'frozen'],
  ['express', 'down'],
  ['express', 'frozen'],
]

test.each(isLongForm ? [...outages, ...moreOutages] : outages)('%s stops with Kafka %s', async (kind, outage) => {
  const { proxy, brokers } = await startKafka()
  const pod = await startPod(brokers, [kind], 6_000)
  await call(pod, '/count/ann/first').then(text)
  const finishEcho = await beginEcho(pod)
  if (outage === 'frozen') proxy.silence('both')
  else await proxy.close()
  const signalledAt = performance.now()
  pod.program.signal('SIGTERM')
  await untilRefused(pod)
  expect(await finishEcho()).toMatch(closedEcho)
  expect(await pod.program.ended, pod.program.output).toBe(0)
  tell(`${kind} exited after ${Math.round(performance.now() - signalledAt)} of 6000 ms`)
  expect(pod.program.stderr).not.toContain('still alive')
})

test('a signal during a join that waits for Kafka cuts off no request', async () => {
  const { proxy, brokers } = await startKafka()
  proxy.silence('both')
  const pod = await startPod(brokers, ['node:http'], neverMs, /listening/)
  const finishEcho = await beginEcho(pod)
  pod.program.signal('SIGTERM')
  await untilRefused(pod)
  expect(await finishEcho()).toMatch(closedEcho)
  expect(await pod.program.ended, pod.program.output).toBe(0)
  expect(pod.program.stderr).not.toContain('still alive')
})

test('a timer of the program is reported, and does not keep the process alive', async () => {
  const { program } = await startPod((await startKafka()).brokers, ['node:http', 'timer'], 1_500)
  program.signal('SIGTERM')
  expect(await program.ended, program.output).toBe(0)
  expect(program.stderr).toMatch(/still alive \(.*Timeout/)
})

test('a job that is cut off is named, and the exit code is 1', async () => {
  const { program } = await startPod((await startKafka()).brokers, ['express', 'job'], 1_500, /job began/)
  program.signal('SIGTERM')
  expect(await program.ended, program.output).toBe(1)
  expect(program.stderr).toContain("cut off the work of the role 'report'")
})

test('a second Ctrl-C ends the process at once, and says what it cut off', async () => {
  const pod = await startPod((await startKafka()).brokers, ['node:http'], neverMs)
  await beginEcho(pod)
  const presses = setInterval(() => pod.program.signal('SIGINT'), 200)
  expect(await pod.program.ended.finally(() => clearInterval(presses))).toBe(130)
  expect(pod.program.stderr).toContain('Requests cut off: 1')
})
