/** Three pods behind a load balancer that picks one at random, with the settings of `examples/kubernetes/fleet.yaml`. */
import { randomUUID } from 'node:crypto'
import { Agent, request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { rolloutOf } from '../../../test/project/examples/kubernetes/manifests.js'
import { accountName, countNotices, shrunk, sumOf } from '../durable/accounts.js'
import type { Stored } from '../durable/stored.js'
import { clientOf } from '../fleet/stage.js'
import { atFixedRate, type Outcome, randomBelow } from '../idle/fixed-rate.js'
import { withNewNotices } from '../idle/fleets.js'
import type { Bench } from '../measure.js'
import { Remote } from '../remote.js'
import type { Commands, Setup } from './member.js'

const { replicas, minReadyMs, preStopMs, stopMs: exampleStopMs } = rolloutOf('fleet')

export class Service {
  readonly #stored: Stored
  readonly #bench: Bench
  readonly #stopMs: number
  /** The pods that the load balancer picks from, with their ports. Oldest first. */
  readonly #ready = new Map<Remote<Commands>, number>()
  readonly #agent = new Agent({ keepAlive: true })
  #megabits: number | undefined
  #requests = 0
  #failures = 0

  private constructor(stored: Stored, bench: Bench, stopMs: number) {
    this.#stopMs = stopMs
    this.#stored = stored
    this.#bench = bench
  }

  /** Resolves when the pods have shared the partitions, and have read them. */
  static async start(stored: Stored, bench: Bench, stopMs: number = exampleStopMs): Promise<Service> {
    const service = new Service({ ...stored, stage: await withNewNotices(stored.stage) }, bench, stopMs)
    await Promise.all(Array.from({ length: replicas }, () => service.#add('v1')))
    await service.#settle()
    // So many requests miss no partition.
    await Promise.all(Array.from({ length: 20 * stored.stage.partitions }, () => service.#request(0)))
    return service
  }

  /** Limits what each pod, also a later one, receives from Kafka. */
  async limit(megabits: number): Promise<void> {
    this.#megabits = megabits
    await Promise.all([...this.#ready.keys()].map((pod) => pod.ask('limit', megabits)))
  }

  requestDuring(perSecond: number, work: Promise<unknown>): Promise<readonly Outcome[]> {
    return atFixedRate(Math.max(100, shrunk(this.#bench, perSecond)), work, (dueAt) => this.#request(dueAt))
  }

  /** A rolling update with `maxSurge: 1`. Kubernetes starts the next pod as soon as it has told an old one to stop. */
  async deploy(version: string): Promise<void> {
    const ended: Promise<unknown>[] = []
    for (const old of [...this.#ready.keys()]) {
      await this.#add(version)
      await delay(shrunk(this.#bench, minReadyMs))
      this.#ready.delete(old)
      ended.push(delay(shrunk(this.#bench, preStopMs)).then(() => old.child.kill('SIGTERM')))
    }
    await Promise.all(ended)
    await this.#settle()
  }

  /** Fails the subject if a deposit was lost, or made twice. */
  async close(): Promise<void> {
    this.#agent.destroy()
    await Promise.all([...this.#ready.keys()].map(({ child }) => child.kill('SIGTERM')))
    await using client = clientOf(this.#stored.stage, 'reader')
    const notices = await countNotices(client, this.#stored.stage)
    if (notices > this.#requests || notices < this.#requests - this.#failures) {
      throw new Error(
        `${this.#requests} requests, of which ${this.#failures} failed, have committed ${notices} notices`,
      )
    }
  }

  async #add(version: string): Promise<void> {
    const setup: Setup = { stage: this.#stored.stage, version, stopMs: this.#stopMs }
    const pod = new Remote<Commands>('http/member', setup)
    if (this.#megabits !== undefined) await pod.ask('limit', this.#megabits)
    this.#ready.set(pod, await pod.ask('join'))
  }

  async #settle(): Promise<void> {
    const { partitions } = this.#stored.stage
    // A saturated member has half the weight.
    const least = Math.floor(partitions / (2 * replicas - 1))
    for (const givenUpAt = performance.now() + 60_000; ; await delay(250)) {
      const owned = (await [...this.#ready.keys()][0]?.ask('shares')) ?? []
      if (owned.length === replicas && sumOf(owned) === partitions && Math.min(...owned) >= least) return
      if (performance.now() > givenUpAt) throw new Error(`After a minute the members own [${owned}]`)
    }
  }

  /** After a failure it is repeated once, at once, and with the same id. */
  async #request(dueAt: number): Promise<Outcome> {
    const [name, id] = [accountName(randomBelow(this.#stored.accounts)), randomUUID()]
    this.#requests += 1
    const hasFailed = !((await this.#post(name, id)) || (await this.#post(name, id)))
    if (hasFailed) this.#failures += 1
    return { ms: performance.now() - dueAt, hasFailed }
  }

  #post(name: string, id: string): Promise<boolean> {
    const port = [...this.#ready.values()][randomBelow(this.#ready.size)]
    const target = { host: '127.0.0.1', port, path: `/${name}`, agent: this.#agent }
    return new Promise((resolve) => {
      request({ ...target, method: 'POST', headers: { 'idempotency-key': id } }, (response) => {
        response.on('close', () => resolve(response.complete && response.statusCode === 200)).resume()
      })
        .on('error', () => resolve(false))
        .end()
    })
  }
}
