/** Paces a campaign's lookups while the transaction coordinator is still finishing the role's last transaction. */
import type { CoordinationError } from '../../base/errors.js'
import { WarningLimit } from '../../base/warning-limit.js'
import { isBeingFinished } from '../../election/lookup.js'
import { pause } from '../../kafka/requests/deadline.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { concurrentTransactionsDelayMs, untilAborted } from '../../kafka/requests/retry.js'
import { stuckError } from '../stuck-transaction.js'
import type { CampaignContext } from './campaign-context.js'
import type { CampaignReport } from './campaign-report.js'
import type { Outage } from './outage.js'

/** The pause between two lookups once the role is wedged. */
const wedgedPauseMs = 1_000

interface BusyPeriod {
  readonly since: number
  readonly warning: WarningLimit
  lookups: number
  /** The state of the transaction, once the role counts as wedged. */
  wedgedIn: string | undefined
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
    // A wedged transaction keeps its state, so another state shows that the coordinator works again.
    if (this.#period === undefined || (this.#period.wedgedIn ?? lookup.state) !== lookup.state) {
      this.#period = { since: runtime.monotonicNow(), warning: new WarningLimit(), lookups: 0, wedgedIn: undefined }
    }
    const period = this.#period
    this.#outage.trackStep(period.since)
    const error = stuckError(services, role, isBeingFinished(lookup) ? lookup : undefined, period.since)
    if (error !== undefined) onStuck?.(error)
    const isWedged = error?.code === 'WEDGED'
    period.wedgedIn = isWedged ? lookup.state : undefined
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
