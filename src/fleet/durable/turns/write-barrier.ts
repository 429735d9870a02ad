/**
 * Decides when an update must wait for the entity's write, instead of sharing the next commit. Both rules protect
 * messages: one that `commitsAlone` shares its write with no update, and none begins behind an uncommitted update that
 * `holdsMessages`.
 */
import type { EntityWrites } from './entity-writes.js'
import type { Update } from './update.js'

export class WriteBarrier {
  #isWritingAlone = false
  /** The last update that `holdsMessages`, until its write has settled. */
  #holder: Update | undefined

  /** Whether the write holds a single message. If that write fails, the waiting updates can still run. */
  get isWritingAlone(): boolean {
    return this.#isWritingAlone
  }

  /** Call it when the change of `update` has joined a write. */
  trackApplied(update: Update): void {
    this.#isWritingAlone = update.caller.delivery?.commitsAlone === true
    if (update.holdsMessages) this.#holder = update
  }

  /** Call it when a write has settled. */
  trackWritten(): void {
    if (this.#holder?.isSettled === true) this.#holder = undefined
  }

  /** Whether the whole queue must wait. The first call after the end of a lone write lifts that barrier. */
  blocksQueue(writes: EntityWrites): boolean {
    this.#isWritingAlone &&= writes.isWriting
    return this.#isWritingAlone
  }

  blocks({ caller }: Update, writes: EntityWrites): boolean {
    if (caller.delivery?.commitsAlone === true ? writes.isWriting : writes.isFull) return true
    // The holder's own batch receives no further message, so its other updates need not wait.
    const isHeld = caller.delivery !== undefined && (this.#holder?.caller ?? caller) !== caller
    return isHeld && writes.isWriting
  }
}
