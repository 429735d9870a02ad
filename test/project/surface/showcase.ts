/**
 * A dev broker with roles and a fleet that stand still, and the built command line on it. Output is sampled here, as
 * users get it, so a field is promised only if this showcase makes it appear.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { defineEntity } from '../../../src/entities/index.js'
import { Fleet, type OwnedEntity } from '../../../src/fleet/index.js'
import { CoordinationClient, type Runtime } from '../../../src/index.js'
import { type DevBroker, MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { patientFlags } from '../../support/patient-flags.js'
import { projectPath } from '../../support/project-root.js'

const bin = projectPath(JSON.parse(readFileSync(projectPath('package.json'), 'utf8')).bin.mandate)
/** No lease is renewed or expires while the samples are taken. */
const leaseMs = 900_000
/** So many on one of two members that `fleet plan` has moves. */
const entities = 1_100

/** The wall clock stands still a minute ago: the command line sees a settled fleet, whose members never balance. */
function stoppedRuntime(): Runtime {
  const wall = Date.now() - 60_000
  return {
    monotonicNow: () => performance.now(),
    wallNow: () => wall,
    setTimer(delayMs, callback) {
      const timer = setTimeout(callback, Math.ceil(delayMs) + 1)
      return { cancel: () => clearTimeout(timer) }
    },
    randomBytes,
    random: Math.random,
    processName: randomUUID,
  }
}

export class Showcase {
  readonly #runtime = stoppedRuntime()
  readonly #cluster = new MemoryCluster({ runtime: this.#runtime })
  readonly #broker: Promise<DevBroker> = startDevBroker({ cluster: this.#cluster, port: 0 })
  readonly #clients: CoordinationClient[] = []
  #open: OwnedEntity<undefined> | undefined
  readonly #running = new Set<ChildProcessByStdio<null, Readable, Readable>>()

  /**
   * `orders` has a past term, a leader and a standby. In the fleet `tenants`, `pod-1` owns all and `pod-2` nothing. The
   * past term lasts until `seen` has resolved.
   */
  async populate(seen: () => Promise<void>): Promise<{ readonly token: string }> {
    const [first, second] = [this.#client('pod-1'), this.#client('pod-2')]
    const past = await second.acquire('orders')
    await seen()
    await past.resign()
    const leadership = await first.acquire('orders')
    this.#cluster.createTopic('commands')
    await leadership.send({ topic: 'commands', messages: [{ key: 'pump', value: 'open' }] }, { note: '1' })
    // It waits until the client is closed.
    second.acquire('orders').catch(() => undefined)
    await first.acquire('billing')
    // It runs until the client is closed.
    first.schedule('nightly', '@daily', async () => undefined).catch(() => undefined)
    // The console lists the topics when it sees a new fleet, so this one comes first.
    await first.prepareTopic({ durable: ['seats'], statePartitions: 1, placement: 'partition' })
    const details = { address: 'http://pod:3000', location: 'a', version: '1' }
    const fleetOf = (client: CoordinationClient): Fleet =>
      new Fleet({
        client,
        name: 'tenants',
        placement: 'here',
        idleMs: leaseMs,
        ...details,
      })
    const owner = fleetOf(first)
    await owner.join()
    await fleetOf(second).join()
    const handles = await Promise.all(Array.from({ length: entities }, (_, index) => owner.open(`tenant-${index}`)))
    // `tenant-0` stays open, so that a request to move it is not done.
    await Promise.all(handles.slice(1).map((handle) => handle.close()))
    this.#open = handles[0]
    const accounts = new Fleet({
      client: first,
      name: 'accounts',
      ...details,
      durable: { initial: () => ({ balance: 0 }) },
    })
    await accounts.join()
    await using account = await accounts.open('acme')
    await account.update((state) => ++state.balance)
    await defineEntity({
      name: 'counters',
      initial: () => ({ count: 0 }),
      partitions: 1,
      idMs: 4 * leaseMs,
      methods: { add: (state, more: number) => (state.count += more) },
    }).serve({ client: first, location: 'a', version: '1' })

    // The fleet has no member, so the message stays pending. Its key is written out, because `message` draws the id.
    const message = { key: '/m/0/first/a1', value: '{"version":0,"body":"hold"}' }
    await leadership.send({ topic: '__coordination_fleet-seats', messages: [message] })
    for await (const { roster } of first.watch('orders')) if (roster.length > 0) break
    return { token: leadership.token.toString() }
  }

  /** Runs `mandate` to its end. */
  async run(words: readonly string[]): Promise<{ readonly code: number; readonly stdout: string }> {
    const child = await this.#start(words)
    const [stdout, , [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    return { code, stdout }
  }

  /** Starts a `mandate` that runs until the showcase is closed. Undefined = it ended without a line. */
  async firstLine(words: readonly string[]): Promise<string | undefined> {
    const child = await this.#start([...words, ...patientFlags])
    child.stderr.resume()
    return (await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()).value
  }

  async close(): Promise<void> {
    for (const child of this.#running) child.kill('SIGKILL')
    await Promise.all([...this.#running].map((child) => once(child, 'exit')))
    await this.#open?.close()
    await Promise.all(this.#clients.map((client) => client.close()))
    await (await this.#broker).close()
  }

  #client(memberId: string): CoordinationClient {
    const client = new CoordinationClient({ kafka: this.#cluster, runtime: this.#runtime, memberId, leaseMs })
    this.#clients.push(client)
    return client
  }

  async #start(words: readonly string[]): Promise<ChildProcessByStdio<null, Readable, Readable>> {
    const env = { PATH: process.env.PATH, KAFKA_BROKERS: (await this.#broker).bootstrap.join(',') }
    const child = spawn(process.execPath, [bin, ...words], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    this.#running.add(child)
    child.once('exit', () => this.#running.delete(child))
    return child
  }
}
