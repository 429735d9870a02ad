/**
 * Records the signs of an outage of Kafka that one campaign has seen since the role's lease was last live.
 *
 * A standby does not bump the epoch during an outage, because its bump would be applied when the cluster returns,
 * before the former leader's. It probes with a write that changes nothing, and the head start
 * (`election/head-start.ts`) counts from its response.
 */

import { briefStallMs, headStartMs, holderHasReturned, maxHeadStarts, stallMs } from '../../election/head-start.js'
import { isBeingFinished } from '../../election/lookup.js'
import type { LeasePolicy } from '../../election/policy.js'
import type { Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { ClientServices } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'
import { paddingRecord } from '../../topics/coordination-records.js'

/**
 * A sign of an outage leads to `open`, and a probe that succeeds to `probed`. After `maxHeadStarts` probes, further
 * signs change nothing. A live lease leads back to `none`.
 */
type OutageState = { readonly kind: 'none' } | ({ readonly kind: 'open' | 'probed' } & Course)

interface Course {
  /** The monotonic instant of the last sign, or of the probe's end. */
  readonly at: number
  /** How many probes have succeeded. */
  readonly headStarts: number
  /** Whether a brief stall has counted as a sign, because the holder had returned. Only one does. */
  readonly hasYieldedToHolder: boolean
}

const none: OutageState = { kind: 'none' }

export class Outage {
  readonly #services: ClientServices
  readonly #log: CoordinationLog
  readonly #role: Role
  readonly #policy: LeasePolicy
  /** What this campaign has seen since the lease was last live. */
  #state: OutageState = none

  constructor(services: ClientServices, log: CoordinationLog, role: Role, policy: LeasePolicy) {
    this.#services = services
    this.#log = log
    this.#role = role
    this.#policy = policy
  }

  /** `Self.outageAt` for the rules of succession. */
  get at(): number | undefined {
    return this.#state.kind === 'none' || this.mustProbe ? undefined : this.#state.at
  }

  /** Whether this member must `probe` before it may challenge. */
  get mustProbe(): boolean {
    return this.#state.kind === 'open' && this.#isOfAnother
  }

  get #isOfAnother(): boolean {
    const lease = this.#log.stateOf(this.#role)?.lease
    return lease?.kind === 'lease' && lease.member !== this.#services.settings.memberId
  }

  /** The course so far, with the present instant. */
  #courseNow(): Course {
    const at = this.#services.runtime.monotonicNow()
    return this.#state.kind === 'none' ? { at, headStarts: 0, hasYieldedToHolder: false } : { ...this.#state, at }
  }

  #open(course: Course): void {
    if (course.headStarts < maxHeadStarts) this.#state = { ...course, kind: 'open' }
  }

  trackFailure(): void {
    this.#open(this.#courseNow())
  }

  /** Records a failure if a step that began at that monotonic instant has stalled. */
  trackStep(beganAt: number): void {
    const course = this.#courseNow()
    const isBrief = !course.hasYieldedToHolder && holderHasReturned(this.#log.stateOf(this.#role))
    if (course.at - beganAt <= (isBrief ? briefStallMs : stallMs(this.#policy))) return
    this.#open(isBrief ? { ...course, hasYieldedToHolder: true } : course)
  }

  /** Records an error that came just before the first challenge. Later ones may be late news of the same outage. */
  trackErrorAt(at: number | undefined): void {
    const course = this.#courseNow()
    const isRecent = at !== undefined && course.at - at < headStartMs(this.#policy)
    if (isRecent && course.headStarts === 0) this.#open(course)
  }

  /** Call it while the lease is live. */
  clear(): void {
    this.#state = none
  }

  /**
   * Ends the outage once the coordinator responds, and a record of the role's partition is replicated and read. Returns
   * the lookup instead if the coordinator is still finishing a transaction.
   *
   * @throws the failures of the cluster; the signal's reason.
   */
  async probe(deadline: Deadline): Promise<TransactionLookup | undefined> {
    const { epochBumps, cluster, settings, runtime } = this.#services
    const lookup = await epochBumps.describeTransaction(this.#role, deadline, 'Write')
    if (isBeingFinished(lookup)) return lookup
    const partition = this.#log.partitionOf(this.#role)
    const records = [paddingRecord(partition, this.#log.partitions, runtime)]
    const [offset = 0n] = await appendPlain(
      cluster,
      'a probe',
      [{ topic: settings.topic, partition, records }],
      deadline,
    )
    await this.#log.readTo(this.#role, offset, deadline)
    const course = this.#courseNow()
    this.#state = { ...course, kind: 'probed', headStarts: course.headStarts + 1 }
    return undefined
  }
}
