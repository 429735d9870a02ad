/**
 * The campaign of `tryAcquire` and `forget`, which always ends. It wins the role, finds it taken, or rejects.
 *
 * The role is `taken` only if another member is known to lead or to be next. Anybody else in the way may be dead, so
 * the campaign waits for them as `acquire` does. A failure shows nothing about other members, so it never gives
 * `taken`. The rules are in `election/one-pass.ts`, and the steps in `campaign-steps.ts`.
 */
import { isRetriableTransport, retriableError } from '../../base/errors.js'
import { isHeldByAnother, isTaken, mayBeginAgain, mayWaitOut } from '../../election/one-pass.js'
import { RequestFailure } from '../../kafka/requests/connection.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { isCoordinatorUnready } from '../../kafka/requests/error-table.js'
import { transportError, Unanswered } from '../../kafka/requests/failures.js'
import { readLateMarkers } from '../late-markers.js'
import type { WonTerm } from '../term/won-term.js'
import { supersededError } from '../term-errors.js'
import { type CampaignContext, stepDeadline } from './campaign-context.js'
import { CampaignSteps, type StepResult } from './campaign-steps.js'
import type { ChallengeOutcome } from './challenge.js'
import { findsLiveMember, othersInQueue } from './roll-call.js'

/** After a lost race, the campaign waits this long for the winner's lease before it challenges again. */
const rivalsLeaseMs = 250

export class OnePassCampaign {
  readonly #context: CampaignContext
  readonly #steps: CampaignSteps
  readonly #callsRoll: boolean
  /** When the campaign first had to repeat a step that had not failed: the start of that step, in monotonic ms. */
  #firstRepeatedAt: number | undefined
  /** When the current series of failures began, and when the first series did, in monotonic ms. */
  #failing: { readonly since: number; readonly firstAt: number } | undefined

  /** With `callsRoll`, it overtakes no member of the queue until a roll call has shown that the member is dead. */
  constructor(context: CampaignContext, { callsRoll }: { readonly callsRoll: boolean }) {
    this.#context = context
    this.#callsRoll = callsRoll
    this.#steps = new CampaignSteps(context, {
      mustYield: () => this.#owesRollCall(),
      after: (outcome) => this.#after(outcome),
      checkRetry: (failure) => {
        if (!this.#mayWaitOut(failure)) throw transportError(failure)
      },
    })
  }

  /** @throws the signal's reason; a permanent error; a timeout, or a failure of the cluster that lasts. */
  async run(): Promise<WonTerm | 'taken'> {
    const { services, log, role } = this.#context
    const unlisten = this.#steps.listen()
    try {
      const deadline = await this.#steps.begin((deadline) => readLateMarkers(services, log, [role], deadline))
      // This lookup shares the deadline of the late markers, because both wait for the same coordinator.
      if (this.#steps.needsLookup) await this.#lookUpProducer(deadline)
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

  /** Does the one thing that the rules of succession ask for now, unless the role is taken. */
  async #step(): Promise<StepResult | 'taken'> {
    const steps = this.#steps
    if (steps.needsLookup) {
      await this.#lookUpProducer(stepDeadline(this.#context))
      return 'again'
    }
    const { state } = steps
    const evaluation = steps.evaluate()
    switch (evaluation.decision) {
      case 'superseded':
        throw supersededError(this.#context.role, this.#context.services.settings.memberId, evaluation.by)
      case 'register':
        if (state !== undefined && isHeldByAnother(state, steps.caller())) return 'taken'
        return await steps.watched(steps.join(!this.#owesRollCall()))
      case 'hold':
      case 'wait':
        if (state === undefined) this.#throwIfOverdue('the coordination topic is being reloaded')
        else if (isTaken(state, steps.caller())) return 'taken'
        steps.trackWait()
        await steps.waitInQueue(evaluation)
        return 'again'
      case 'challenge':
        if (this.#owesRollCall()) return (await this.#findsLiveMember()) ? 'taken' : 'again'
        steps.trackExpiry()
        return await this.#after(await steps.watched(steps.challenge.attempt()))
    }
  }

  /** Returns the term of a challenge that has won. Otherwise it waits as the outcome requires. */
  async #after(outcome: ChallengeOutcome): Promise<StepResult> {
    const steps = this.#steps
    // `wait` is no progress: our own epoch bump looks like a rival's if its response was lost.
    if (outcome.kind !== 'failed' && outcome.kind !== 'wait') steps.resetBackoff()
    steps.trackOutcome(outcome)
    switch (outcome.kind) {
      case 'led':
        return outcome.won
      case 'over':
        if (steps.evaluate().decision !== 'challenge') return 'again'
        this.#throwIfOverdue(outcome.reason)
        // Wait briefly for the winner's lease, which would show that the role is taken.
        await steps.waitUntil(this.#context.services.runtime.monotonicNow() + rivalsLeaseMs)
        return 'again'
      case 'wait':
        // The role is not taken yet, because the rival may have died before its first lease.
        await steps.waitUntil(outcome.until)
        return 'again'
      case 'busy':
        await steps.busyCoordinator.wait(outcome.lookup, (stuck) => {
          throw stuck
        })
        return 'again'
      case 'failed':
        await steps.backOffOrThrow(outcome.cause)
        return 'again'
    }
  }

  /** A failed lookup is not repeated, because it has already retried for two request timeouts. */
  #lookUpProducer(deadline: Deadline): Promise<void> {
    return this.#steps.lookUpProducer(deadline, (error) => {
      throw transportError(error)
    })
  }

  #owesRollCall(): boolean {
    return this.#callsRoll && othersInQueue(this.#steps.state, this.#context.services.settings.memberId).length > 0
  }

  #findsLiveMember(): Promise<boolean> {
    const { services, log, role, signal } = this.#context
    return findsLiveMember(services, log, role, signal, () => this.#steps.news.wait())
  }

  /**
   * Whether the campaign may retry after this failure. It also records when the failures began.
   *
   * A permanent failure is not retried, and neither is a timeout, which has used up the wait already. Other failures
   * are retried for one request timeout, because coordinators load and move even on healthy brokers. Progress starts
   * that time anew, within a total limit, so that the call always ends.
   */
  #mayWaitOut(failure: unknown): boolean {
    if (isTimeout(failure) || !isRetriableTransport(transportError(failure))) return false
    const { services, policy } = this.#context
    const now = services.runtime.monotonicNow()
    // Unless the coordinator is loading or moving, the failure may end a long wait, so count from the step's start.
    const since = isCoordinatorUnready(failure) ? now : this.#steps.stepBeganAt
    if (this.#failing === undefined || !this.#steps.isBackingOff) {
      this.#failing = { since, firstAt: this.#failing?.firstAt ?? since }
    }
    const failing = this.#failing
    return mayWaitOut(now - failing.since, now - failing.firstAt, policy.leaseMs, services.settings.requestTimeoutMs)
  }

  /** Ends a campaign that has repeated its steps for a whole lease. It rejects, because no leader is known. */
  #throwIfOverdue(reason: string): void {
    const { role, policy } = this.#context
    const { stepBeganAt } = this.#steps
    this.#firstRepeatedAt ??= stepBeganAt
    if (mayBeginAgain(this.#firstRepeatedAt, stepBeganAt, policy.leaseMs)) return
    throw retriableError(`Role '${role}' has no known leader, but could not be acquired: ${reason}; try again`)
  }
}

function isTimeout(error: unknown): boolean {
  if (error instanceof RequestFailure) return error.kind === 'timeout'
  return error instanceof Unanswered || (error instanceof Error && isTimeout(error.cause))
}
