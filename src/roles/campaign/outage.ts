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

export class Outage {
  readonly #services: ClientServices
  readonly #log: CoordinationLog
  readonly #role: Role
  readonly #policy: LeasePolicy
  #at: number | undefined
  #isOpen = false
  #headStarts = 0
  #hasYieldedToHolder = false

  constructor(services: ClientServices, log: CoordinationLog, role: Role, policy: LeasePolicy) {
    this.#services = services
    this.#log = log
    this.#role = role
    this.#policy = policy
  }

  /** `Self.outageAt` for the rules of succession. */
  get at(): number | undefined {
    return this.#isOpen && this.#isOfAnother ? undefined : this.#at
  }

  /** Whether this member must `probe` before it may challenge. */
  get mustProbe(): boolean {
    return this.#isOpen && this.#isOfAnother
  }

  get #isOfAnother(): boolean {
    const lease = this.#log.stateOf(this.#role)?.lease
    return lease?.kind === 'lease' && lease.member !== this.#services.settings.memberId
  }

  trackFailure(): void {
    if (this.#headStarts >= maxHeadStarts) return
    this.#isOpen = true
    this.#at = this.#services.runtime.monotonicNow()
  }

  /** Records a failure if a step that began at that monotonic instant has stalled. */
  trackStep(beganAt: number): void {
    const isBrief = !this.#hasYieldedToHolder && holderHasReturned(this.#log.stateOf(this.#role))
    if (this.#services.runtime.monotonicNow() - beganAt <= (isBrief ? briefStallMs : stallMs(this.#policy))) return
    this.#hasYieldedToHolder ||= isBrief
    this.trackFailure()
  }

  /** Records an error that came just before the first challenge. Later ones may be late news of the same outage. */
  trackErrorAt(at: number | undefined): void {
    const isRecent = at !== undefined && this.#services.runtime.monotonicNow() - at < headStartMs(this.#policy)
    if (isRecent && this.#headStarts === 0) this.trackFailure()
  }

  /** Call it while the lease is live. */
  clear(): void {
    this.#at = undefined
    this.#isOpen = false
    this.#headStarts = 0
    this.#hasYieldedToHolder = false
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
    this.#isOpen = false
    this.#headStarts += 1
    this.#at = runtime.monotonicNow()
    return undefined
  }
}
