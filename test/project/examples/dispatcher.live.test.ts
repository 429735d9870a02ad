/** The dispatcher and its devices as real processes, through an outage, kills and a pause. Java's consumer is the judge. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { eventually } from '../../support/eventually.js'
import { freePorts } from '../../support/free-ports.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { Program } from '../../support/program.js'
import { makeTopics } from '../../support/topics.js'
import { textOf } from '../docs/pages.js'

const names = ['pump', 'valve'] as const
/** The valve's first command is number 100. */
const orders = Array.from({ length: 200 }, (_, index) => ({
  key: index >= 99 && index % 3 === 0 ? 'valve' : 'pump',
  value: `position-${index + 1}`,
}))

/** A device, with the output of all its starts. */
class Device {
  readonly #starts: Program[] = []
  readonly #file: string
  readonly port: number

  constructor(port: number, file: string) {
    this.port = port
    this.#file = file
  }

  get lines(): readonly string[] {
    return this.#starts.flatMap(({ lines }) => lines)
  }

  /** Each as "offset value". */
  get obeyed(): readonly string[] {
    return this.lines
      .filter((line) => line.startsWith('obeys'))
      .map((line) => line.replace(/obeys | in term \d+:/g, ''))
  }

  /** Kills the device if it runs, and starts it. */
  async restart(): Promise<void> {
    await this.#starts.at(-1)?.end()
    const program = new Program('examples/effects/http-device.mjs', undefined, [String(this.port), this.#file])
    onTestFinished(() => program.end())
    this.#starts.push(program)
    await program.line(/^listens/)
  }
}

/** A command that the network holds back until `release`. Copies of it from the same sender are held too. */
interface Held {
  readonly sender: number
  readonly offset: string
  release(): void
}

/** Forwards `/SENDER/PORT` to the device on that port, and can delay a command for any time. */
async function startNetwork() {
  const holds = new Map<string, (sender: number, offset: string) => Promise<void> | undefined>()

  async function forward(request: IncomingMessage): Promise<[status: number, body: string]> {
    const [, sender, port] = String(request.url).split('/')
    const [term, offset] = [String(request.headers['mandate-term']), String(request.headers['command-offset'])]
    const body = await text(request)
    await holds.get(`request ${body}`)?.(Number(sender), offset)
    const headers = { 'mandate-term': term, 'command-offset': offset, connection: 'close' }
    const response = await fetch(`http://127.0.0.1:${port}`, { method: request.method ?? '', headers, body })
    const answer = await response.text()
    await holds.get(`response ${body}`)?.(Number(sender), offset)
    return [response.status, answer]
  }

  const server = createServer((request, response) => {
    forward(request).then(
      ([status, body]) => response.writeHead(status).end(body),
      () => response.destroy(),
    )
  })
  const [port] = await freePorts(1)
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())

  function hold(leg: 'request' | 'response', value: string): Promise<Held> {
    const [held, released] = [deferred<Held>(), deferred<void>()]
    let first: number | undefined
    holds.set(`${leg} ${value}`, (sender, offset) => {
      first ??= sender
      held.resolve({ sender, offset, release: () => released.resolve() })
      return sender === first ? released.promise : undefined
    })
    return held.promise
  }
  return { url: `http://127.0.0.1:${port}`, hold }
}

test('the dispatcher has at most 60 lines', () => {
  expect(textOf('examples/dispatcher.mjs').trimEnd().split('\n').length).toBeLessThanOrEqual(60)
})

// The example's names are fixed, so it needs a cluster of its own.
describeWithOwnKafka('the dispatcher', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('makes each device obey each committed command once and in order', async () => {
    const { bootstrap } = cluster()
    await makeTopics(bootstrap, [{ topic: 'orders' }, { topic: 'commands', numPartitions: 3 }])
    await using clients = new LiveClients(bootstrap)
    const shop = await clients.newClient().acquire('shop')
    await shop.send({ topic: 'orders', messages: [{ key: 'unknown', value: 'open' }, ...orders] })

    const folder = mkdtempSync(join(tmpdir(), 'devices-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const [pumpPort = 0, valvePort = 0] = await freePorts(2)
    const devices = {
      pump: new Device(pumpPort, join(folder, 'pump')),
      valve: new Device(valvePort, join(folder, 'valve')),
    }
    const { pump, valve } = devices
    const network = await startNetwork()
    const unanswered = network.hold('response', 'position-120')
    const late = network.hold('request', 'position-150')
    await pump.restart()
    const dispatchers = [0, 1, 2].map((sender) => {
      const urls = Object.fromEntries(names.map((name) => [name, `${network.url}/${sender}/${devices[name].port}`]))
      const variables = { DEVICES: JSON.stringify(urls), LEASE_MS: '4000' }
      const program = new Program('examples/dispatcher.mjs', bootstrap, [], variables)
      onTestFinished(() => program.end())
      return program
    })
    const output = (): string => dispatchers.map((program) => program.output).join('\n')
    const untilObeyed = (count: number): Promise<void> =>
      eventually(() => expect(pump.obeyed.length + valve.obeyed.length, output()).toBe(count))

    // The valve is offline for longer than a lease. It holds up the pump.
    await eventually(() => expect(output().split('waits for valve').length, output()).toBeGreaterThan(6))
    expect(pump.obeyed).toHaveLength(99)
    expect(output()).toContain('order 0 is skipped: DEVICES has no "unknown"')
    await valve.restart()

    // The leader dies after the pump has obeyed, and before it can commit.
    const repeated = await unanswered
    await dispatchers[repeated.sender]?.end()

    // The next leader freezes with a request in flight, which arrives after those of its successor, at a restarted pump.
    const stale = await late
    const frozen = dispatchers[stale.sender]
    frozen?.signal('SIGSTOP')
    await untilObeyed(200)
    await pump.restart()
    stale.release()
    frozen?.signal('SIGCONT')
    await eventually(() => pump.lines.some((line) => line.startsWith(`refuses ${stale.offset}: term`)))
    expect(pump.lines).toContain(`refuses ${repeated.offset}: it is known`)

    // Only the woken process remains, and it leads again.
    const successor = dispatchers.find((_, sender) => sender !== repeated.sender && sender !== stale.sender)
    successor?.signal('SIGTERM')
    expect(await successor?.ended, output()).toBe(0)
    const last = names.map((key) => ({ key, value: 'closed' }))
    await shop.send({ topic: 'orders', messages: last })
    await untilObeyed(202)

    const committed = await readByJava(bootstrap, ['commands'])
    expect(committed.map(({ key, value }) => ({ key, value }))).toEqual([...orders, ...last])
    for (const name of names) {
      const commands = committed.filter(({ key }) => key === name)
      expect(devices[name].obeyed, name).toEqual(commands.map(({ offset, value }) => `${offset} ${value}`))
    }
  })
})
