/** Groups of processes that compete for roles, for `short-lease.long.test.ts`. */
import { setTimeout as delay } from 'node:timers/promises'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { percentile } from '../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { readByJava } from '../../support/java.js'
import { freshName } from '../../support/kafka-suites.js'
import { makeTopics } from '../../support/topics.js'
import type { Setup } from './programs/short-lease.js'

export interface Pod {
  readonly memberId: string
  readonly child: Child
  readonly proxy: FrameProxy | undefined
}

export interface Commit {
  readonly pod: Pod
  readonly at: number
  readonly sentAt: number
}

interface GroupOptions {
  readonly leaseMs?: number
  readonly roles?: number
  readonly hasFleet?: boolean
  readonly hasProxies?: boolean
}

export class Group implements AsyncDisposable {
  readonly topic: string = freshName('output')
  readonly roles: readonly string[]
  readonly #brokers: readonly string[]
  readonly #options: GroupOptions
  readonly #fleet = freshName('fleet')
  /** Also those that were killed. */
  readonly pods: Pod[] = []

  private constructor(brokers: readonly string[], options: GroupOptions) {
    this.#brokers = brokers
    this.#options = options
    this.roles = Array.from({ length: options.roles ?? 1 }, () => freshName('role'))
  }

  static async start(brokers: readonly string[], size: number, options: GroupOptions = {}): Promise<Group> {
    const group = new Group(brokers, options)
    await makeTopics(brokers, [{ topic: group.topic, numPartitions: 3, replicationFactor: 3 }])
    while (group.pods.length < size) await group.add()
    for (const role of group.roles) await group.next(role, 0)
    return group
  }

  async add(): Promise<Pod> {
    const { leaseMs = 2_000, hasFleet, hasProxies } = this.#options
    const proxy = hasProxies ? await startFrameProxy(this.#brokers) : undefined
    const memberId = `m${this.pods.length}`
    const brokers = proxy?.bootstrap ?? this.#brokers
    const setup: Setup = {
      brokers,
      memberId,
      leaseMs,
      roles: this.roles,
      topic: this.topic,
      ...(hasFleet && { fleet: this.#fleet }),
    }
    const pod = {
      memberId,
      proxy,
      child: Child.start('test/system/terms/programs/short-lease.js', { arguments: [JSON.stringify(setup)] }),
    }
    this.pods.push(pod)
    await pod.child.next('ready')
    return pod
  }

  commits(role: string): readonly Commit[] {
    return this.pods
      .flatMap((pod) =>
        pod.child.events
          .filter((one) => one.event === 'commit' && one.role === role)
          .map(({ at, sentAt }) => ({ pod, at: Number(at), sentAt: Number(sentAt) })),
      )
      .sort((a, b) => a.at - b.at)
  }

  /** The first commit of the role that was sent after `since`, by another pod than `other`. */
  next(role: string, since: number, other?: Pod): Promise<Commit> {
    return eventually(() => {
      const found = this.commits(role).find(({ pod, sentAt }) => sentAt > since && pod !== other)
      if (found === undefined) throw new Error(`${role} has no commit since ${since}`)
      return found
    })
  }

  async leader(role: string): Promise<Pod> {
    return (await this.next(role, Date.now())).pod
  }

  /** The longest time without a commit of the role since that instant, and the commit that ended it. */
  longestPause(role: string, since: number): { readonly ms: number; readonly endedAt: number } {
    const times = [since, ...this.commits(role).flatMap(({ at }) => (at > since ? [at] : []))]
    const pauses = times.slice(1).map((at, index) => ({ ms: at - (times[index] ?? at), endedAt: at }))
    return pauses.reduce((longest, one) => (one.ms > longest.ms ? one : longest), { ms: 0, endedAt: since })
  }

  /** What the campaigns reported, to explain a change of owner. */
  challengesSince(since: number): string {
    return this.pods
      .flatMap(({ child }) => child.events)
      .filter(
        ({ event, at, reason }) => event === 'challenge' && Number(at) > since && !String(reason).startsWith('held'),
      )
      .sort((a, b) => Number(a.at) - Number(b.at))
      .map(
        ({ at, member, role, outcome, reason }) => `${Number(at) - since} ms ${member} ${role} ${outcome}: ${reason}`,
      )
      .join('\n')
  }

  /** The committed records, by Java's consumer, that lie behind a record of a later term. */
  async lateWrites(): Promise<readonly string[]> {
    const newest = new Map<string, bigint>()
    return (await readByJava(this.#brokers, [this.topic])).flatMap(({ key, value, offset }) => {
      if (BigInt(value) < (newest.get(key) ?? 0n)) return [`${key} at ${offset}`]
      newest.set(key, BigInt(value))
      return []
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.pods.map(({ child, proxy }) => child.kill().then(() => proxy?.close())))
  }
}

/** Spreads a fault over the interval between two renewals. */
export const atRandom = (): Promise<void> => delay(Math.random() * 700)

export function figures(ms: readonly number[]): string {
  const [min, median, max] = [0, 0.5, 1].map((share) => (percentile(ms, share) / 1_000).toFixed(2))
  const mean = ms.reduce((sum, one) => sum + one, 0) / ms.length / 1_000
  return `min ${min}, median ${median}, mean ${mean.toFixed(2)}, max ${max} s in ${ms.length} runs`
}
