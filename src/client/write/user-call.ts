/** Settles the promise of a leadership's `send`. A class, because an async function or closures would double the heap of a call that waits. */
import { rejectedWithCallerLines } from '../../base/caller-lines.js'
import type { RecordPosition } from './records.js'
import type { Caller } from './send-call.js'

/** The `resolve` of a call's promise. */
export type Settle = (outcome: readonly RecordPosition[] | Promise<never>) => void

export class UserCall implements Caller {
  readonly resolve: Settle
  readonly #term: { readonly ended: unknown }

  constructor(term: { readonly ended: unknown }, settle: Settle) {
    this.#term = term
    this.resolve = settle
  }

  reject(error: unknown): void {
    this.resolve(rejectedWithCallerLines(error, this.#term.ended))
  }
}
