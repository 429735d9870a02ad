/** Members of a stored fleet in processes of their own, behind a load balancer that picks one at random. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { accountName, countNotices, shrunk } from '../durable/accounts.js'
import { Pod } from '../durable/pod.js'
import { type Ask, connectTo } from '../durable/server.js'
import type { Stored } from '../durable/stored.js'
import { clientOf } from '../fleet/stage.js'
import type { Bench } from '../measure.js'
import { checkStored } from './bank.js'
import { atFixedRate, type Outcome, randomBelow } from './fixed-rate.js'
import { withNewNotices } from './fleets.js'

const requestsPerSecond = 1_000
/** As many as `forward` makes. */
const maxHops = 5

export class Deployment {
  readonly #stored: Stored
  readonly #bench: Bench
  /** The members that the load balancer picks from. Oldest first. */
  readonly #ready = new Map<Pod, Ask>()
  /** By member id. It includes those that are leaving. */
  readonly #members = new Map<string | undefined, Ask>()
  #requests = 0
  #failures = 0

  private constructor(stored: Stored, bench: Bench) {
    this.#stored = stored
    this.#bench = bench
  }

  /** Starts all members at once. Resolves when their code is warm, and they have the indexes that they need. */
  static async start(stored: Stored, bench: Bench, members: number): Promise<Deployment> {
    const deployment = new Deployment({ ...stored, stage: await withNewNotices(stored.stage) }, bench)
    await Promise.all(Array.from({ length: members }, () => deployment.add()))
    await deployment.settle()
    // By entity a member indexes a partition when it first needs it. So many requests miss none, for up to four members.
    let left = shrunk(bench, 80 * stored.stage.partitions)
    const call = async (): Promise<void> => {
      while (left-- > 0) await deployment.#request(performance.now())
    }
    await Promise.all(Array.from({ length: 64 }, call))
    return deployment
  }

  get pods(): readonly Pod[] {
    return [...this.#ready.keys()]
  }

  async add(): Promise<void> {
    const pod = new Pod(this.#stored.stage, 'server')
    const { memberId, port } = await pod.ask('listen')
    const ask = connectTo(port)
    this.#members.set(memberId, ask)
    await pod.ask('join')
    this.#ready.set(pod, ask)
  }

  async remove(pod: Pod): Promise<void> {
    this.#ready.delete(pod)
    await pod.ask('stop')
    await pod.child.kill()
  }

  async settle(mayBeSaturated = false): Promise<void> {
    await this.pods[0]?.ask('settle', this.#ready.size, mayBeSaturated)
  }

  requestDuring(work: Promise<unknown>): Promise<readonly Outcome[]> {
    return atFixedRate(Math.max(100, shrunk(this.#bench, requestsPerSecond)), work, (dueAt) => this.#request(dueAt))
  }

  async requestFor(ms: number): Promise<readonly Outcome[]> {
    return await this.requestDuring(delay(shrunk(this.#bench, ms)))
  }

  /** Fails the subject if a deposit was lost, or made twice. */
  async close(): Promise<void> {
    await Promise.all(this.pods.map((pod) => this.remove(pod)))
    await using client = clientOf(this.#stored.stage, 'reader')
    const notices = await countNotices(client, this.#stored.stage)
    if (notices > this.#requests || notices < this.#requests - this.#failures) {
      throw new Error(
        `${this.#requests} requests, of which ${this.#failures} failed, have committed ${notices} notices`,
      )
    }
  }

  /** After a failure it is repeated once, at once, and with the same id. */
  async #request(dueAt: number): Promise<Outcome> {
    const [name, id] = [accountName(randomBelow(this.#stored.accounts)), randomUUID()]
    const attempt = async (): Promise<number | undefined> => {
      let ask = [...this.#ready.values()][randomBelow(this.#ready.size)]
      for (let hops = 0; ask !== undefined && hops <= maxHops; hops++) {
        const { balance, owner } = await ask(name, id)
        if (balance !== undefined) return balance
        ask = this.#members.get(owner)
      }
      return undefined
    }
    this.#requests += 1
    const balance = (await attempt()) ?? (await attempt())
    if (balance === undefined) this.#failures += 1
    else checkStored(name, balance)
    return { ms: performance.now() - dueAt, hasFailed: balance === undefined }
  }
}
