/** Knows which functions of the user a client is running, so that a shutdown can name those that it cuts off. */
import { isPromise } from './is-promise.js'
import { isCalledWithin, trackCallback } from './reentrancy.js'

export type WorkKind =
  | 'the work of the role'
  | 'the work of the shard'
  | 'the work of the feed partition'
  | '`start` of the entity'
  | '`finish` of the entity'
  | 'an update or `receive` of the entity'
  | 'a method of the entity'

export interface RunningCall {
  readonly kind: WorkKind
  readonly name: string
}

export class UserWork {
  /** The roles whose run holds up later runs. */
  readonly overdueRuns: Set<string> = new Set()
  /** The roles that this client leads, and whose pause it has acknowledged. */
  readonly pausedJobs: Set<string> = new Set()
  readonly #running = new Map<object, RunningCall>()
  /** Undefined until a shutdown calls `watch`. Before that, the names would pile up without limit. */
  #cutOff: Map<WorkKind, Set<string>> | undefined

  get isUpdating(): boolean {
    for (const { kind } of this.#running.values())
      if (kind === 'an update or `receive` of the entity' || kind === 'a method of the entity') return true
    return false
  }

  /** Counts a call as running until its result settles. */
  track<T>(kind: WorkKind, name: string, result: T): T {
    if (!isPromise(result)) return result
    const settled = (): void => void this.#running.delete(result)
    this.#running.set(result, { kind, name })
    result.then(settled, settled)
    return result
  }

  /** Counts a call as running until `end`. */
  begin(call: RunningCall): void {
    this.#running.set(call, call)
  }

  end(call: RunningCall): void {
    this.#running.delete(call)
  }

  /**
   * Stops counting a call that may never settle, unless a shutdown has begun. A later shutdown is not what cut it off.
   */
  giveUp(call: RunningCall): void {
    if (this.#cutOff === undefined) this.#running.delete(call)
  }

  /** Tracks each call of a leader's work. Such a work may itself await the shutdown, which then does not cut it off. */
  ofRole<A extends unknown[], T>(role: string, work: (...given: A) => Promise<T>): (...given: A) => Promise<T> {
    return async (...given) => {
      const call: RunningCall = { kind: 'the work of the role', name: role }
      const { run, end } = trackCallback(call, work)
      this.begin(call)
      try {
        return await run(...given)
      } finally {
        end()
        this.end(call)
      }
    }
  }

  /** Tracks a call that is given up or skipped. It counts even if it settles later, because it can no longer write. */
  trackCutOff(kind: WorkKind, name: string): void {
    this.#cutOff?.set(kind, (this.#cutOff.get(kind) ?? new Set<string>()).add(name))
  }

  /** Forgets the work that was cut off and has ended since. */
  excuseEnded(): void {
    this.#cutOff?.clear()
  }

  /**
   * Call it when a shutdown begins. The returned function names the work that was cut off since or still runs, if any.
   */
  watch(): () => string | undefined {
    this.#cutOff ??= new Map()
    const cutOff = this.#cutOff
    return () => {
      for (const call of this.#running.values()) if (!isCalledWithin(call)) this.trackCutOff(call.kind, call.name)
      const parts = [...cutOff].map(([kind, [first, ...more]]) =>
        more.length === 0 ? `${kind} '${first}'` : `${kind} '${first}' and ${more.length} more`,
      )
      return parts.length === 0 ? undefined : parts.join(', ')
    }
  }
}
