/**
 * Aborts the signal of each lease that a store holds when that lease ends. The holder counts the ttl from just before
 * it wrote the lease. Other processes count it from a later moment, after the write. The holder's deadline therefore
 * comes first, and its signal is due to abort before anybody else can acquire the lease.
 */
import { coordinationError } from '../base/errors.js'
import type { Runtime, Timer } from '../base/runtime.js'
import type { LeaseKey } from '../format/fleet/store-key.js'
import { type HeldLease, heldLease } from './results.js'
import { endOf, rowName, type StoreEntry, type StoreLeaseEntry } from './table/view.js'

interface Holding {
  readonly lease: HeldLease
  readonly controller: AbortController
  /** When the lease expires, in monotonic ms. */
  readonly deadline: number
  readonly timer: Timer
}

const endings = {
  RESIGNED: 'was released',
  LEASE_EXPIRED: 'expired without a confirmed renewal',
  TERM_ENDED: 'was released or acquired elsewhere',
} as const

export class HeldLeases {
  readonly #runtime: Runtime
  readonly #holdings = new Map<string, Holding>()
  /** The epochs, by row name, of leases whose signal has aborted but which the log still shows. `renew` skips them. */
  readonly #stopped = new Map<string, bigint>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /** Starts or extends a lease, with its ttl counted from `sentAt`. Returns undefined if it has already expired. */
  hold(entry: StoreLeaseEntry, sentAt: number): HeldLease | undefined {
    const name = rowName(entry)
    const deadline = sentAt + entry.ttlMs
    if (deadline <= this.#runtime.monotonicNow()) {
      this.#end(name, 'LEASE_EXPIRED')
      return undefined
    }
    this.#stopped.delete(name)
    const known = this.#holdings.get(name)
    const controller = known?.controller ?? new AbortController()
    const lease = known?.lease ?? heldLease(entry, controller.signal)
    this.#keepUntil(name, { lease, controller }, deadline)
    return lease
  }

  isStopped(entry: StoreLeaseEntry): boolean {
    return this.#stopped.get(rowName(entry)) === entry.epoch
  }

  limit(name: string, deadline: number): void {
    const holding = this.#holdings.get(name)
    if (holding !== undefined && deadline < holding.deadline) this.#keepUntil(name, holding, deadline)
  }

  /**
   * Called when a lease's row changes in the log. Aborts the held lease if the row is gone or has another epoch. In the
   * same epoch it can only shorten the lease: a process with the same owner name may have written a shorter ttl.
   */
  applyRow(name: string, entry: StoreEntry | undefined): void {
    if (entry?.kind === 'lease' && entry.epoch === this.#holdings.get(name)?.lease.epoch) this.limit(name, endOf(entry))
    else this.#end(name, 'TERM_ENDED')
    if (entry?.kind !== 'lease' || entry.epoch !== this.#stopped.get(name)) this.#stopped.delete(name)
  }

  release(key: LeaseKey, owner: string): void {
    const name = rowName(key)
    if (this.#holdings.get(name)?.lease.owner === owner) this.#end(name, 'RESIGNED')
  }

  endAll(reason: Error): void {
    for (const name of [...this.#holdings.keys()]) this.#remove(name)?.controller.abort(reason)
  }

  #keepUntil(name: string, { lease, controller }: Pick<Holding, 'lease' | 'controller'>, deadline: number): void {
    this.#holdings.get(name)?.timer.cancel()
    const timer = this.#runtime.setTimer(deadline - this.#runtime.monotonicNow(), () =>
      this.#end(name, 'LEASE_EXPIRED'),
    )
    this.#holdings.set(name, { lease, controller, deadline, timer })
  }

  #end(name: string, code: keyof typeof endings): void {
    const holding = this.#remove(name)
    if (holding === undefined) return
    const { group, partition, owner, epoch } = holding.lease
    this.#stopped.set(name, epoch)
    const message = `The lease of '${owner}' on ${name} ${endings[code]}; stop its work, and acquire it again to continue`
    holding.controller.abort(
      coordinationError(code, message, { role: `${group}/${partition}`, member: owner, token: '', term: epoch }),
    )
  }

  #remove(name: string): Holding | undefined {
    const holding = this.#holdings.get(name)
    holding?.timer.cancel()
    this.#holdings.delete(name)
    return holding
  }
}
