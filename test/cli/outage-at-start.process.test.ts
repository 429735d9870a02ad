/** `mandate run` while Kafka is away at its start: a service waits for it, and a single run does not. */
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { describe, expect, type TestContext, test } from 'vitest'
import { startDevBroker } from '../../src/testing/index.js'
import { freePort } from '../support/free-ports.js'
import { type Running, startMandate } from './mandate.js'

/** What the broker's port does with a connection. Undefined: nobody listens. */
const outages = {
  refused: undefined,
  silent: () => undefined,
  closed: (socket: Socket) => void socket.end(),
  reset: (socket: Socket) => void socket.resetAndDestroy(),
}
type Outage = keyof typeof outages

const services = { '--restart': ['--restart'], '--cron': ['--cron', '* * * * * *'] }

/** Starts `run` during the outage. `recover` puts a broker on the port. */
async function runDuring(
  outage: Outage,
  flags: readonly string[],
  { onTestFinished }: TestContext,
): Promise<Running & { readonly recover: () => Promise<void> }> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => undefined))
    outages[outage]?.(socket)
  })
  const port = await freePort()
  if (outage !== 'refused') await once(server.listen(port, '127.0.0.1'), 'listening')
  const end = (): Promise<unknown> => {
    for (const socket of sockets) socket.destroy()
    return new Promise((resolve) => server.close(resolve))
  }
  const running = startMandate(['run', 'orders', '-b', `127.0.0.1:${port}`, ...flags, '--', 'echo', 'ran'])
  onTestFinished(async () => {
    running.process.kill('SIGKILL')
    await end()
  })
  const recover = async (): Promise<void> => {
    await end()
    const broker = await startDevBroker({ port })
    onTestFinished(() => broker.close())
  }
  return { ...running, recover }
}

function untilExplained({ process, finished }: Running): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stderr?.on('data', (text: string) => text.includes('Still trying') && resolve())
    void finished.then(({ code, stderr }) => reject(new Error(`It ended with ${code}: ${stderr}`)))
  })
}

describe.concurrent('Kafka is away at the start', () => {
  test.for([
    ['--restart', 'refused'],
    ['--restart', 'silent'],
    ['--restart', 'closed'],
    ['--cron', 'refused'],
    ['--cron', 'reset'],
  ] as const)('run %s outlasts a connection that is %s', async ([flag, outage], context) => {
    const running = await runDuring(outage, services[flag], context)
    await untilExplained(running)
    await running.recover()
    expect(await running.line((line) => line === 'ran')).toBe('ran')
  })

  test('run --restart outlasts a name that does not resolve yet', async ({ onTestFinished }) => {
    await using broker = await startDevBroker()
    const resolver = `import dns from 'node:dns'
      const { lookup } = dns
      let resolves = false
      process.on('SIGWINCH', () => (resolves = true))
      const notFound = Object.assign(new Error('getaddrinfo ENOTFOUND'), { code: 'ENOTFOUND' })
      dns.lookup = (_, options, done) => resolves ? lookup('127.0.0.1', options, done) : setImmediate(done, notFound)`
    const environment = { NODE_OPTIONS: `--import=data:text/javascript;base64,${btoa(resolver)}` }
    const address = broker.bootstrap.join().replace('127.0.0.1', 'kafka.test')
    const running = startMandate(['run', 'orders', '-b', address, '--restart', '--', 'echo', 'ran'], { environment })
    onTestFinished(() => void running.process.kill('SIGKILL'))
    await untilExplained(running)
    running.process.kill('SIGWINCH')
    expect(await running.finished).toMatchObject({
      code: 0,
      stdout: 'ran\n',
      stderr: expect.stringContaining('ENOTFOUND'),
    })
  })

  test.for([
    ['--restart', 'SIGTERM'],
    ['--cron', 'SIGINT'],
  ] as const)('the wait of run %s ends with %s', async ([flag, signal], context) => {
    const running = await runDuring('silent', services[flag], context)
    await untilExplained(running)
    running.process.kill(signal)
    expect(await running.finished).toMatchObject({ signal, stdout: '' })
  })

  test.for([
    ['', 5],
    ['--once-per 1h', 5],
    ['--restart --once-per 1h', 5],
    ['--restart --wait-ms 6000', 6],
    ['--cron @daily --wait-ms 6000', 6],
  ] as const)('run %s ends with 6 after %i s, and advises once', async ([flags, seconds], context) => {
    const running = await runDuring('refused', flags.split(' ').filter(Boolean), context)
    const { code, stderr } = await running.finished
    const last = stderr.trim().split('\n').at(-1)
    expect(code, stderr).toBe(6)
    expect(last).toContain(`did not respond within ${seconds} s`)
    expect(last?.match(/check that Kafka/gi)).toHaveLength(1)
  })
})
