/**
 * One life of a member: a whole client in a simulated process, which leads its roles, writes under them, and records what it was told.
 *
 * It behaves as an application would; faults come from outside.
 */

import { sleep } from '../../../src/base/runtime.js'
import type { Leadership } from '../../../src/index.js'
import { CoordinationClient, isCoordinationError } from '../../../src/index.js'
import type { ApiName, ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ManualClock } from '../../../src/testing/clock.js'
import { MemoryConnection } from '../../../src/testing/memory/connection.js'
import type { ServingCluster } from '../../../src/testing/memory/served.js'
import { codeOf } from '../../support/code-of.js'
import { silentLogger } from '../../support/logger.js'
import type { SimulatedProcess } from '../../support/simulated-process.js'
import type { Counts } from './counts.js'
import type { Attempt, History, Tenure } from './history.js'
import { ObservedConnection } from './observed-connection.js'
import type { SimulatedNetwork } from './simulated-network.js'

export interface LifeOptions {
  readonly clock: ManualClock
  readonly cluster: ServingCluster
  readonly process: SimulatedProcess
  readonly network: SimulatedNetwork
  readonly history: History
  readonly counts: Counts
  readonly memberId: string
  readonly roles: readonly string[]
  readonly guardedTopic: string
  readonly guardedPartitions: number
  readonly coordinationTopic: string
  readonly groupId: string
  readonly leaseMs: number
  readonly requestTimeoutMs: number
  readonly fetchesOneBatch: boolean
  readonly exitNotice: boolean
  /** A life begins to lead. */
  readonly onLed: (life: MemberLife, role: string) => void
  /** A life stops, because it was told that a later one uses its id. */
  readonly onSuperseded: (life: MemberLife, role: string) => void
  /** A member sends a request; called before it is on its way. */
  readonly onRequest: (life: MemberLife, api: ApiName) => void
  /** The producer id and epoch that the coordinator takes for a role's newest. */
  readonly idAndEpochOf: (role: string) => string | undefined
  /** Rising over all lives: what `sendOffsets` commits. */
  readonly nextOffset: () => number
}

/** Why `lead` may reject while the world is as it should be. */
const lawfulEnds: ReadonlySet<string> = new Set(['SUPERSEDED', 'CLOSED'])

/** In 2286, which the broker refuses. */
const yearNobodyMeans = '9999999999999'
const largeKey = new Uint8Array(6_000)

export class MemberLife {
  readonly process: SimulatedProcess
  readonly network: SimulatedNetwork
  readonly memberId: string
  readonly roles: readonly string[]
  readonly bornAt: number
  readonly client: CoordinationClient
  /** Called with each request of this life, before it is on its way. */
  onRequest: ((api: ApiName, request: ApiRequest<ApiName>) => void) | undefined
  readonly #options: LifeOptions
  readonly #stop = new AbortController()
  readonly #leading = new Map<string, Leadership>()
  readonly #calls = new Map<object, string>()
  /** The terms that have stored an offset without awaiting the one before. */
  readonly #overlapping = new WeakSet<Leadership>()
  /** The terms with a failed write that had no `skipIf`. No leader here answers a failure. */
  readonly #owing = new WeakSet<Leadership>()
  /** The terms that have called an offset after such a write. */
  readonly #passing = new WeakSet<Leadership>()
  readonly #confirmedIds = new Set<bigint>()
  #attempts = 0
  #isDeposing = false

  constructor(options: LifeOptions) {
    this.#options = options
    this.process = options.process
    this.network = options.network
    this.memberId = options.memberId
    this.roles = options.roles
    this.bornAt = options.clock.monotonicNow()
    const { process, network, cluster } = options
    this.client = new CoordinationClient({
      kafka: {
        connectCluster: () =>
          new ObservedConnection(
            new MemoryConnection({ cluster, network, runtime: process }),
            (request) => {
              this.#trackRequest(request)
              const isCut = options.fetchesOneBatch && request.api === 'Fetch'
              return isCut ? { ...request, maxBytes: 1, partitionMaxBytes: 1 } : request
            },
            (request, response) => this.#trackResponse(request, response),
          ),
      },
      runtime: process,
      memberId: options.memberId,
      topic: options.coordinationTopic,
      leaseMs: options.leaseMs,
      requestTimeoutMs: options.requestTimeoutMs,
      exitNotice: options.exitNotice,
      // Without one, clients warn on standard error of each outage.
      logger: silentLogger,
    })
  }

  begin(): void {
    for (const role of this.#options.roles) void this.#lead(role)
  }

  leadership(role: string): Leadership | undefined {
    const leadership = this.#leading.get(role)
    return leadership !== undefined && !leadership.signal.aborted ? leadership : undefined
  }

  /** Aborts when the life is told to close. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /** What was asked of the client and has not settled. */
  get unsettled(): readonly string[] {
    return [...this.#calls.values()]
  }

  /** Lists the call as unsettled while it lasts. */
  async call<T>(name: string, called: Promise<T>): Promise<T> {
    const call = {}
    this.#calls.set(call, name)
    try {
      return await called
    } finally {
      this.#calls.delete(call)
    }
  }

  /** Stops as a process does that is told to: resigns. Resolves when the client is closed. */
  async close(): Promise<void> {
    this.#stop.abort(new Error('the life ends'))
    await this.client.close()
  }

  async describe(role: string): Promise<void> {
    const { clock, history, counts } = this.#options
    const from = clock.wallNow()
    try {
      const status = await this.call('describe', this.client.describe(role))
      history.descriptions.push({ role, from, to: clock.wallNow(), status, newest: this.#options.idAndEpochOf(role) })
      counts.note(`described: ${status.state}, ${status.authority}`)
    } catch (error) {
      counts.note(`describe: ${codeOf(error)}`)
    }
  }

  /** An operator's word through this client. */
  async depose(role: string): Promise<void> {
    const { counts } = this.#options
    this.#isDeposing = true
    try {
      await this.call('depose', this.client.depose(role))
      counts.note('state: deposed')
    } catch (error) {
      counts.note(`depose: ${codeOf(error)}`)
    } finally {
      this.#isDeposing = false
    }
  }

  /** Watches all roles until the process ends. */
  async watch(): Promise<void> {
    const { history, counts, clock } = this.#options
    try {
      for await (const status of this.client.watch(undefined, { signal: this.#stop.signal })) {
        const told = history.watched.get(status.role) ?? []
        told.push({ at: clock.wallNow(), status })
        history.watched.set(status.role, told)
        history.tell(
          clock.monotonicNow(),
          `${this.process.name} sees ${status.role} ${status.state} ${status.token ?? ''}`,
        )
      }
    } catch (error) {
      if (!this.#stop.signal.aborted) {
        counts.note(`watch: ${codeOf(error)}`)
        history.violations.push(`a watch ended with ${codeOf(error)}: ${String(error)}`)
      }
    }
  }

  /** A holder never bumps the epoch of its own role plainly: its seal names the epoch that it expects (I3, own token). */
  #trackRequest(request: ApiRequest<ApiName>): void {
    const { history, clock, memberId } = this.#options
    const life = this.process.name
    this.onRequest?.(request.api, request)
    if (this.roles.length > 0) this.#options.onRequest(this, request.api)
    if (request.api !== 'InitProducerId') return
    const { transactionalId: role } = request
    const isPlain = request.producerId < 0n
    // Also while its work is told to stop.
    const isLeading = (this.#leading.get(role)?.remainingMs() ?? 0) > 0
    if (isPlain && isLeading && !this.#isDeposing) {
      history.violations.push(`${life} bumped ${role} plainly while it led`)
    }
    const confirmedIds = [...this.#confirmedIds]
    history.sentBumps.push({
      role,
      life,
      memberId,
      isPlain,
      at: clock.wallNow(),
      isDeposal: this.#isDeposing,
      confirmedIds,
    })
  }

  #trackResponse({ api }: ApiRequest<ApiName>, response: ApiResponse<ApiName>): void {
    if (api === 'InitProducerId') this.#confirmedIds.add((response as ApiResponse<typeof api>).producerId)
    if (api !== 'DescribeTransactions') return
    for (const { producerId } of (response as ApiResponse<typeof api>).transactions) this.#confirmedIds.add(producerId)
  }

  async #lead(role: string): Promise<void> {
    const { history, counts, process, clock } = this.#options
    const { signal } = this.#stop
    try {
      while (!signal.aborted) {
        const leading: Promise<unknown> =
          process.random() < 0.3
            ? this.client.lead(role, this.#worker(), { signal })
            : this.client.lead(role, (leadership) => this.#work(leadership).then(() => true), { signal })
        await this.call('lead', leading).catch((error: unknown) => {
          if (!namesSkipIf(error)) throw error
          counts.note('lead ended: a failed write')
        })
        if (!signal.aborted) await sleep(process, 10 + process.random() * 200, signal)
      }
    } catch (error) {
      if (signal.aborted) return
      const code = codeOf(error)
      counts.note(`lead ended: ${code}`)
      history.tell(clock.monotonicNow(), `${process.name} leads ${role} no more: ${code}`)
      if (code === 'SUPERSEDED') this.#options.onSuperseded(this, role)
      if (!lawfulEnds.has(code))
        history.violations.push(`lead('${role}') of ${process.name} rejected: ${String(error)}`)
    }
  }

  /** The same work in the background, between `start` and `stop`. */
  #worker(): Readonly<Record<'start' | 'stop', (leadership: Leadership) => Promise<void>>> {
    const { history, counts, process } = this.#options
    const violate = (what: string): unknown => history.violations.push(`A worker of ${process.name} ${what}`)
    let working: Promise<unknown> | undefined
    return {
      start: async (leadership) => {
        if (working !== undefined) violate('was started again before its stop had ended')
        working = this.#work(leadership).finally(() => {
          if (!leadership.signal.aborted) void leadership.resign()
        })
        // Its `stop` reports a failure.
        working.catch(() => {})
        await sleep(process, process.random() * 1_000)
      },
      stop: async (leadership) => {
        if (working === undefined || !leadership.signal.aborted) violate('was stopped without a start or an abort')
        await working
        working = undefined
        counts.note('state: stopped a worker')
      },
    }
  }

  /** Records a handle that this life was given. */
  trackTenure(leadership: Leadership): Tenure {
    const { history, counts, process, clock, memberId } = this.#options
    const { role, term } = leadership
    const token = leadership.token.toString()
    const tenure: Tenure = { role, life: process.name, memberId, token, term, from: clock.wallNow() }
    history.tenures.push(tenure)
    this.#leading.set(role, leadership)
    counts.note('state: led')
    this.#options.onLed(this, role)
    history.tell(clock.monotonicNow(), `${process.name} leads ${role} term ${term} token ${token}`)
    return tenure
  }

  /** What a leader does, until its term ends or it has had enough. */
  async #work(leadership: Leadership): Promise<void> {
    const { history, counts, process, clock } = this.#options
    const { role, term } = leadership
    const tenure = this.trackTenure(leadership)
    while (!leadership.signal.aborted) {
      const dice = process.random()
      if (dice < 0.04) {
        counts.note('state: resigned')
        break
      }
      await this.#step(leadership, dice)
      await sleep(process, process.random() * 700, leadership.signal).catch(() => {})
    }
    const reason: unknown = leadership.signal.aborted ? leadership.signal.reason : undefined
    tenure.until = clock.wallNow()
    tenure.endedBy = reason === undefined ? 'return' : codeOf(reason)
    if (namesSkipIf(reason) && !this.#overlapping.has(leadership) && !this.#passing.has(leadership)) {
      history.violations.push(`a failed write ended term ${term} of ${process.name}, whose offsets had passed none`)
    }
    if (reason !== undefined) {
      counts.note(`state: ended ${tenure.endedBy}${reasonOf(reason)}`)
      history.tell(
        clock.monotonicNow(),
        `${process.name} lost ${role} term ${term}: ${tenure.endedBy}${reasonOf(reason)}`,
      )
      await this.#expectRefusal(leadership)
    }
  }

  async #step(leadership: Leadership, dice: number): Promise<void> {
    const { guardedTopic: topic, guardedPartitions, groupId, process, nextOffset } = this.#options
    const anywhere = (): number => Math.floor(process.random() * guardedPartitions)
    if (dice < 0.45) {
      await this.attempt(leadership, 1, (value) =>
        leadership.send({ topic, messages: [{ partition: anywhere(), value }] }),
      )
    } else if (dice < 0.55) {
      const good = [undefined, undefined]
      const timestamps = process.random() < 0.5 ? [...good, yearNobodyMeans] : [yearNobodyMeans, ...good]
      const skips = dice < 0.535
      this.#overlapping.add(leadership)
      const first = this.#options.history.attempts.length
      await Promise.all(
        timestamps.map((timestamp) =>
          this.#sendTogether(leadership, timestamp, skips ? undefined : this.#options.history.attempts.slice(first)),
        ),
      )
    } else if (dice < 0.65) {
      await Promise.all(
        [0, 1, 2].map(() =>
          this.attempt(leadership, 1, (value) =>
            leadership.send({ topic, messages: [{ partition: anywhere(), key: largeKey, value }] }),
          ),
        ),
      )
    } else if (dice < 0.8) {
      await this.attempt(leadership, 2, (value) =>
        leadership.transact(async (transaction) => {
          await transaction.send({ topic, messages: [{ partition: anywhere(), value }] })
          await sleep(process, process.random() * 300)
          await transaction.send({ topic, messages: [{ partition: anywhere(), value }] })
        }),
      )
    } else if (dice < 0.88) {
      const offset = nextOffset()
      await this.attempt(
        leadership,
        1,
        (value) =>
          leadership.transact(async (transaction) => {
            await transaction.send({ topic, messages: [{ partition: anywhere(), value }] })
            await transaction.sendOffsets({
              consumerGroupId: groupId,
              topics: [{ topic: 'inputs', partitions: [{ partition: 0, offset: `${offset}` }] }],
            })
          }),
        BigInt(offset),
      )
    } else if (dice < 0.93) {
      await this.attempt(leadership, 1, (value) =>
        leadership.transact(async (transaction) => {
          await transaction.send({ topic, messages: [{ partition: anywhere(), value }] })
          throw new Error('the work changed its mind')
        }),
      )
    } else {
      await this.call('renew', leadership.renew()).catch(() => {})
    }
  }

  /**
   * One call with two records and the group's place. The broker refuses the second record for a wrong timestamp. Without
   * `behind`, the call has a `skipIf` that lets later offsets pass it.
   */
  async #sendTogether(
    leadership: Leadership,
    timestamp: string | undefined,
    behind?: readonly Attempt[],
  ): Promise<void> {
    const { guardedTopic: topic, guardedPartitions, groupId, process, nextOffset } = this.#options
    const anywhere = (): number => Math.floor(process.random() * guardedPartitions)
    const offset = nextOffset()
    await this.attempt(
      leadership,
      2,
      (value) =>
        leadership.send(
          [
            { topic, messages: [{ partition: anywhere(), value }] },
            { topic, messages: [{ partition: anywhere(), value, timestamp }] },
          ],
          {
            offsets: {
              consumerGroupId: groupId,
              topics: [{ topic: 'inputs', partitions: [{ partition: 0, offset: `${offset}` }] }],
            },
            skipIf: () => behind === undefined,
          },
        ),
      BigInt(offset),
      behind,
      behind === undefined,
    )
  }

  /** Makes a write of so many records, each with the value that `write` is given, and records its outcome. */
  async attempt(
    leadership: Leadership,
    records: number,
    write: (value: string) => Promise<unknown>,
    offset?: bigint,
    behind: readonly Attempt[] = [],
    skips = false,
  ): Promise<Attempt> {
    const { history, process, clock, counts } = this.#options
    this.#attempts += 1
    const attempt: Attempt = {
      id: `${process.name}#${this.#attempts}`,
      role: leadership.role,
      life: process.name,
      token: leadership.token.toString(),
      term: leadership.term,
      records,
      at: clock.wallNow(),
      outcome: 'under-way',
      behind,
      ...(offset === undefined ? {} : { offset }),
    }
    history.attempts.push(attempt)
    // A graceful stop aborts the signal too, but the term lasts until the function has ended.
    const wasOver = leadership.signal.aborted && leadership.signal.reason !== this.signal.reason
    const passes = offset !== undefined && this.#owing.has(leadership)
    if (passes) this.#passing.add(leadership)
    try {
      await this.call(`write of ${attempt.id}`, write(attempt.id))
      attempt.outcome = 'acked'
      if (passes) history.violations.push(`the offset of ${attempt.id} was acknowledged after an unanswered failure`)
      if (wasOver) history.violations.push(`${attempt.id} was acknowledged under a term that had ended before`)
    } catch (error) {
      attempt.error = codeOf(error)
      if (!skips && isCoordinationError(error)) this.#owing.add(leadership)
      attempt.outcome = isCoordinationError(error, 'COMMIT_UNKNOWN') ? 'unknown' : 'refused'
      counts.note(`write: ${attempt.error}`)
    }
    attempt.settledAt = clock.wallNow()
    return attempt
  }

  /** An ended handle stays ended. */
  async #expectRefusal(leadership: Leadership): Promise<void> {
    const { guardedTopic: topic, history } = this.#options
    const { role } = leadership
    if (this.#stop.signal.aborted) return
    // After a failed write, the lease lasts until the leader has resigned.
    const isResigning = namesSkipIf(leadership.signal.reason)
    if (!isResigning && leadership.remainingMs() !== 0)
      history.violations.push(`an ended leadership of '${role}' has time left`)
    await this.attempt(leadership, 1, (value) => leadership.send({ topic, messages: [{ partition: 0, value }] }))
  }
}

/** Whether the error reports that an offset did not wait for a failed write. */
function namesSkipIf(error: unknown): boolean {
  return isCoordinationError(error) && error.message.includes('skipIf')
}

function reasonOf(error: unknown): string {
  if (namesSkipIf(error)) return ' by a failed write'
  return isCoordinationError(error, 'FENCED') ? ` ${error.reason}` : ''
}
