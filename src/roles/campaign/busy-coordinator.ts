/** Paces a campaign's lookups while the transaction coordinator is still finishing the role's last transaction. */
import type { CoordinationError } from '../../base/errors.js'
import { WarningLimit } from '../../base/warning-limit.js'
import { pause } from '../../kafka/requests/deadline.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { concurrentTransactionsDelayMs, untilAborted } from '../../kafka/requests/retry.js'
import { type Blockage, blockageAfter, stuckError } from '../stuck-transaction.js'
import type { CampaignContext } from './campaign-context.js'
import type { CampaignReport } from './campaign-report.js'
import type { Outage } from './outage.js'

/** The pause between two lookups once the role is wedged. */
const wedgedPauseMs = 1_000

interface BusyPeriod {
  readonly since: number
  readonly warning: WarningLimit
  /** How many lookups have found the coordinator busy. */
  lookups: number
  /** What the last lookup has found. */
  blockage: Blockage
  /** Whether the last lookup has found the role wedged. */
  isWedged: boolean
}

export class BusyCoordinator {
  readonly #context: CampaignContext
  readonly #report: CampaignReport
  readonly #outage: Outage
  #period: BusyPeriod | undefined

  constructor(context: CampaignContext, report: CampaignReport, outage: Outage) {
    this.#context = context
    this.#report = report
    this.#outage = outage
  }

  /** Since when the coordinator has been busy, in monotonic ms. Undefined if it is not. */
  get since(): number | undefined {
    return this.#period?.since
  }

  /** Call it when the coordinator is no longer busy. */
  clear(): void {
    this.#period = undefined
  }

  /**
   * Pauses before the next lookup, as after CONCURRENT_TRANSACTIONS. If the coordinator has been busy for too long,
   * `onStuck` gets the error first, and can throw it to end the campaign.
   */
  async wait(lookup: TransactionLookup, onStuck?: (error: CoordinationError) => void): Promise<void> {
    const { services, role, health, signal } = this.#context
    const { runtime } = services
    const now = runtime.monotonicNow()
    const blockage = blockageAfter(this.#period?.blockage, lookup, now)
    if (this.#period === undefined || (this.#period.isWedged && this.#period.blockage.since !== blockage.since)) {
      this.#period = { since: now, warning: new WarningLimit(), lookups: 0, blockage, isWedged: false }
    }
    const period = this.#period
    period.blockage = blockage
    this.#outage.trackStep(period.since)
    const error = stuckError(services, role, blockage)
    if (error !== undefined) onStuck?.(error)
    const isWedged = error?.code === 'WEDGED'
    period.isWedged = isWedged
    if (isWedged) {
      // The campaign goes on, because a broker's return ends most wedges. The log gets one warning for each wedge.
      if (period.warning.allows()) services.diagnostics.warn({ role, err: error }, error.message)
      this.#report.emit('wedged', error.message)
    }
    if (error !== undefined) health.failed(error)
    const delayMs = isWedged ? wedgedPauseMs : concurrentTransactionsDelayMs(period.lookups++)
    await pause(runtime, delayMs, untilAborted(signal))
  }
}
