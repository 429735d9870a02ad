/** Writes a member's own row, one write at a time, so that an older row never follows a newer one. */

import { sleep } from '../../base/runtime.js'
import type { Services, Term } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import type { MemberFacts } from './membership.js'

export interface OwnRowOptions {
  readonly services: Services
  readonly fleet: FleetName
  /** Returns a signal that aborts when the member loses its lease or its membership. */
  serving(): AbortSignal
  /** Runs `call` while the member leads its role. If that term ends first, runs `call` again in the next term. */
  inSession<T>(call: (roleTerm: Term) => Promise<T>): Promise<T>
  /** Commits the row, and resolves with its offset. */
  commit(roleTerm: Term, facts: MemberFacts): Promise<bigint>
}

export class OwnRow {
  readonly #options: OwnRowOptions
  #facts: MemberFacts
  /** The fields as they were last committed. `#facts` also includes changes that are not written yet. */
  #published: MemberFacts | undefined
  #lastWrite: Promise<void> = Promise.resolve()
  #wasSent = false

  constructor(options: OwnRowOptions, facts: MemberFacts) {
    this.#options = options
    this.#facts = facts
  }

  get facts(): MemberFacts {
    return this.#facts
  }

  get isPublished(): boolean {
    return this.#published === this.#facts
  }

  /** Whether a write was ever attempted, so that the log may have a row of this member. */
  get wasSent(): boolean {
    return this.#wasSent
  }

  /**
   * Writes the changed fields, and resolves when the log shows them. If the member loses its lease first, this resolves
   * at once, and the fields are written when the member has a lease again.
   */
  update(facts: Partial<MemberFacts>): Promise<void> {
    this.#facts = { ...this.#facts, ...facts }
    return this.enqueue(() => this.#writeUntilPublished())
  }

  /** Runs `write`, which must not reject, after all earlier writes of the row. */
  enqueue(write: () => Promise<void>): Promise<void> {
    this.#lastWrite = this.#lastWrite.then(write)
    return this.#lastWrite
  }

  settled(): Promise<void> {
    return this.#lastWrite
  }

  async write(roleTerm: Term): Promise<bigint> {
    const facts = this.#facts
    this.#wasSent = true
    const offset = await this.#options.commit(roleTerm, facts)
    this.#published = facts
    return offset
  }

  async #writeUntilPublished(): Promise<void> {
    const { services, fleet, serving, inSession } = this.#options
    const { runtime, diagnostics } = services
    const signal = serving()
    for (let attempt = 3; !this.isPublished && !signal.aborted; attempt++) {
      await inSession((roleTerm) => this.write(roleTerm)).catch(async (error: unknown) => {
        if (signal.aborted) return
        const message = "The member's record could not be written; trying again. If this lasts, check the brokers"
        diagnostics.warn({ fleet, err: error }, message)
        await sleep(runtime, backoffMs(runtime, attempt), signal).catch(() => undefined)
      })
    }
  }
}
