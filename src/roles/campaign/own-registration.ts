/** A campaign's identity in the role's queue: writes its registration, recognises it in the log, and withdraws it. */
import { thrownMessage } from '../../base/errors.js'
import { instantOf } from '../../base/runtime.js'
import { type RegistrationEntry, registrationOf } from '../../election/role-state.js'
import type { Self } from '../../election/succession.js'
import { compareIncarnations } from '../../format/headers.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import { nextIncarnation } from '../../services/role-memory.js'
import { registrationRecord, registrationTombstone } from '../../topics/coordination-records.js'
import { type CampaignContext, stepDeadline } from './campaign-context.js'
import type { CampaignReport } from './campaign-report.js'
import type { ChallengeReading } from './challenge.js'
import type { Outage } from './outage.js'

/** The longest time that `acquire` or `close` waits for the tombstone of a registration. */
const withdrawMs = 2_000

export class OwnRegistration {
  readonly #context: CampaignContext
  readonly #report: CampaignReport
  readonly #outage: Outage
  #self: Self | undefined

  constructor(context: CampaignContext, report: CampaignReport, outage: Outage) {
    this.#context = context
    this.#report = report
    this.#outage = outage
  }

  /** This member as the rules of succession see it. @throws before `chooseIncarnation`. */
  get self(): Self {
    if (this.#self === undefined) throw new Error('the campaign has not begun')
    return this.#self
  }

  /** `end` is the end offset of the role's partition, which orders this campaign after the member's earlier ones. */
  chooseIncarnation(end: bigint): void {
    const { services, role } = this.#context
    const { memberId } = services.settings
    const incarnation = nextIncarnation(services.memory, services.runtime, role, end)
    this.#self = { memberId, incarnation, ownRegistration: undefined, token: undefined, endedTokens: [] }
  }

  /** Records the first registration of this campaign that appears in the log. Call it whenever the role changes. */
  trackChange(): void {
    const self = this.#self
    if (self === undefined || self.ownRegistration !== undefined) return
    const ownRegistration = this.#findInLog(self)
    if (ownRegistration !== undefined) this.#self = { ...self, ownRegistration }
  }

  /** Writes the registration and reads the log up to it. A challenge can use its offset as a fresh end offset. */
  async write(): Promise<ChallengeReading> {
    const { services, log, role } = this.#context
    const { memberId, incarnation } = this.self
    const record = registrationRecord({ role, memberId, incarnation }, services.runtime)
    const deadline = stepDeadline(this.#context)
    const begunAt = instantOf(services.runtime)
    const [offset = 0n] = await this.#append(`the registration of member '${memberId}'`, record, deadline)
    await log.readTo(role, offset, deadline)
    this.#outage.trackStep(begunAt.monotonic)
    return { begunAt, end: { end: offset + 1n, askedAt: begunAt.monotonic }, transactionVersion: undefined }
  }

  /**
   * Removes the registration if the broker responds in time. It reads to the end first, so as not to remove the
   * registration of a later process with the same member id. Never throws.
   */
  async withdraw(): Promise<void> {
    const self = this.#self
    if (self === undefined) return
    const { services, log, role } = this.#context
    const { runtime, settings } = services
    const deadline: Deadline = { expiresAt: runtime.monotonicNow() + Math.min(withdrawMs, settings.requestTimeoutMs) }
    try {
      await log.readToEnd(role, deadline)
      if (this.#findInLog(self) === undefined) return
      const tombstone = registrationTombstone(role, self.memberId, runtime)
      await this.#append(`the withdrawal of member '${self.memberId}'`, tombstone, deadline)
    } catch (error) {
      this.#report.emit('withdrawn', thrownMessage(error))
    }
  }

  /** The member's current registration, unless another incarnation wrote it. */
  #findInLog({ memberId, incarnation }: Self): RegistrationEntry | undefined {
    const state = this.#context.log.stateOf(this.#context.role)
    const found = state === undefined ? undefined : registrationOf(state, memberId)
    const isOwn = found?.incarnation !== undefined && compareIncarnations(found.incarnation, incarnation) === 0
    return isOwn ? found : undefined
  }

  /** Writes outside a transaction, because a registration grants nothing and so needs no fencing. */
  #append(what: string, record: ProducedRecord, deadline: Deadline): Promise<readonly bigint[]> {
    const { services, log, role } = this.#context
    const target = { topic: services.settings.topic, partition: log.partitionOf(role), records: [record] }
    return appendPlain(services.cluster, what, [target], deadline)
  }
}
