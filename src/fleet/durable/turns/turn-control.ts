/** Implements `TurnControl` for an update. */
import type { ShapedState } from './encoding.js'
import type { EntityWrites, WritesContext } from './entity-writes.js'
import type { MethodHooks, TurnControl } from './methods.js'
import type { Update } from './update.js'

export class UpdateControl implements TurnControl {
  readonly #update: Update
  readonly #writes: EntityWrites
  readonly #context: WritesContext

  constructor(update: Update, writes: EntityWrites, context: WritesContext) {
    this.#update = update
    this.#writes = writes
    this.#context = context
  }

  get messageRun(): string | undefined {
    const { messageId, caller } = this.#update
    return caller.delivery && `${messageId}/${caller.delivery.round}`
  }

  get isOpen(): boolean {
    return this.#update.isTurnOpen
  }

  get isGivenUp(): boolean {
    return this.#update.isSettled
  }

  get msLeft(): number {
    const { overdueAt } = this.#update
    return overdueAt === undefined ? this.#context.settings.timeoutMs : overdueAt - this.#context.runtime.monotonicNow()
  }

  get hasForgotten(): boolean {
    return this.#update.forgets
  }

  get hasTimers(): boolean {
    return (this.#update.timers ?? this.#writes.timers).length > 0
  }

  get storedState(): ShapedState | undefined {
    return this.#writes.state
  }

  get msUntilIdsExpire(): number {
    return this.#writes.msUntilIdsExpire(this.#update.calledAt)
  }

  begin(hooks: MethodHooks): void {
    this.#update.method = hooks
  }

  resetTo(state: ShapedState): void {
    this.#update.forgets = false
    this.#update.resetsTo = state
  }

  holdMessages(): void {
    this.#update.holdsMessages = true
  }

  hasCaused(error: unknown): boolean {
    return this.#update.fault?.error === error
  }
}
