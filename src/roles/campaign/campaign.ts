/**
 * The campaign of `acquire`: register, wait for the challenge time that the rules of succession give, challenge, and
 * repeat until the role is won.
 *
 * The rules are in `election/`, and the steps in `campaign-steps.ts`. `roles/term/` takes over the won term.
 */
import type { WonTerm } from '../term/won-term.js'
import { supersededError } from '../term-errors.js'
import { type CampaignContext, stepDeadline } from './campaign-context.js'
import { CampaignSteps, type StepResult } from './campaign-steps.js'
import { type ChallengeOutcome, failedOrThrow } from './challenge.js'

export class Campaign {
  readonly #context: CampaignContext
  readonly #steps: CampaignSteps
  readonly #logsAsStandby: boolean

  constructor(context: CampaignContext, { logsAsStandby }: { readonly logsAsStandby: boolean }) {
    this.#context = context
    this.#logsAsStandby = logsAsStandby
    this.#steps = new CampaignSteps(context, {
      mustYield: () => this.#steps.outage.mustProbe,
      after: (outcome) => this.#after(outcome),
    })
  }

  /** Resolves when the role is won. @throws the signal's reason; a permanent error. */
  async run(): Promise<WonTerm> {
    const unlisten = this.#steps.listen()
    try {
      await this.#steps.begin()
      for (;;) {
        this.#steps.startStep()
        const result = await this.#step()
        if (result !== 'again') return result
      }
    } finally {
      unlisten()
    }
  }

  /** Removes this campaign's registration if the broker responds in time. Never throws. */
  withdraw(): Promise<void> {
    return this.#steps.registration.withdraw()
  }

  /** Does the one thing that the rules of succession ask for now: register, wait or challenge. */
  async #step(): Promise<StepResult> {
    const steps = this.#steps
    if (steps.needsLookup) {
      await steps.lookUpProducer(stepDeadline(this.#context), (error) => steps.backOffOrThrow(error))
      return 'again'
    }
    const evaluation = steps.evaluate()
    // A challenge would fence the role's leader, and could not write a lease.
    if (steps.isLockedOut && evaluation.decision !== 'superseded') {
      await steps.rejoin()
      return 'again'
    }
    switch (evaluation.decision) {
      case 'superseded':
        throw supersededError(this.#context.role, this.#context.services.settings.memberId, evaluation.by)
      case 'register':
        return await steps.watched(steps.join(true))
      case 'hold':
      case 'wait': {
        const isLeaseLive = steps.trackWait()
        if (isLeaseLive && this.#logsAsStandby) {
          steps.report.logStandby()
          steps.report.logBrake(steps.leaseExpiry)
        }
        await steps.waitInQueue(evaluation)
        return 'again'
      }
      case 'challenge': {
        steps.trackExpiry()
        const outcome = steps.outage.mustProbe ? this.#probe() : steps.challenge.attempt()
        return await this.#after(await steps.watched(outcome))
      }
    }
  }

  /** Replaces the challenge during an outage: it checks whether Kafka works again, and fences nobody. */
  async #probe(): Promise<ChallengeOutcome> {
    try {
      const lookup = await this.#steps.outage.probe(stepDeadline(this.#context))
      if (lookup !== undefined) return { kind: 'busy', lookup }
      return { kind: 'over', reason: 'Kafka works again after an outage, so the former leader goes first' }
    } catch (error) {
      return failedOrThrow(error, this.#context.signal)
    }
  }

  /**
   * Returns the term of a challenge that has won. Otherwise it waits as the outcome requires. Only `failed` makes the
   * backoff grow: `busy` has its own short pauses, because a coordinator usually finishes soon.
   */
  async #after(outcome: ChallengeOutcome): Promise<StepResult> {
    const steps = this.#steps
    if (outcome.kind !== 'failed') steps.resetBackoff()
    steps.trackOutcome(outcome)
    if (outcome.kind === 'led') return outcome.won
    if (outcome.kind === 'wait') await steps.waitUntil(outcome.until)
    if (outcome.kind === 'busy') await steps.busyCoordinator.wait(outcome.lookup)
    if (outcome.kind === 'failed') await steps.backOffOrThrow(outcome.cause)
    return 'again'
  }
}
