/** Settles the promise of a `send`. A class, because an async function or closures would double the heap of a call that waits. */
import { rejectedWithCallerLines } from '../base/caller-lines.js'
import type { RecordPosition } from './records.js'
import type { Caller } from './send-call.js'

/** The `resolve` of a call's promise. */
export type Settle = (outcome: readonly RecordPosition[] | Promise<never>) => void

export class UserCall implements Caller {
  readonly resolve: Settle
  readonly #reject: (error: unknown) => void
  readonly #term: { readonly ended: unknown }

  constructor(term: { readonly ended: unknown }, resolve: Settle, reject: (error: unknown) => void) {
    this.#term = term
    this.resolve = resolve
    this.#reject = reject
  }

  /** The reason of the term's end is recognised by its identity, so it is not copied. */
  reject(error: unknown): void {
    if (error === this.#term.ended) this.#reject(error)
    else this.resolve(rejectedWithCallerLines(error))
  }
}
