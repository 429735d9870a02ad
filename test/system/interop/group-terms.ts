/**
 * Who leads a mixed group now, by what its members say.
 *
 * Members lead unasked too, and what two of them say may arrive in any order, so terms are ordered by their tokens, and by their
 * instants where the producer id is another one. A member reads the clock only once it leads, and may be fenced before that.
 */
import { FencingToken } from '../../../src/index.js'
import type { GroupMember, Leading } from './group-member.js'

/** A term as its member told it. */
export interface GroupTerm extends Leading {
  readonly by: GroupMember
}

export class GroupTerms {
  readonly #longestMs: number
  readonly #waiters = new Set<() => void>()
  #newest: GroupTerm | undefined

  /** A member that does not lead for `longestMs` is no longer tracked. */
  constructor(longestMs: number) {
    this.#longestMs = longestMs
  }

  /** Records every term of the member, until its process ends. */
  track(by: GroupMember): void {
    const next = (): void => {
      by.leads(this.#longestMs).then(
        (leading) => {
          this.#add({ ...leading, by })
          next()
        },
        () => undefined,
      )
    }
    next()
  }

  /** The newest term, once it is a later one than `last`. */
  async after(last: GroupTerm | undefined): Promise<GroupTerm> {
    while (this.#newest === undefined || this.#newest.token === last?.token) {
      await new Promise<void>((resolve) => this.#waiters.add(resolve))
    }
    return this.#newest
  }

  #add(term: GroupTerm): void {
    if (this.#newest !== undefined && isOlder(term, this.#newest)) return
    this.#newest = term
    for (const resolve of this.#waiters) resolve()
    this.#waiters.clear()
  }
}

function isOlder(term: GroupTerm, than: GroupTerm): boolean {
  const [one, other] = [FencingToken.parse(term.token), FencingToken.parse(than.token)]
  return one.producerId === other.producerId ? one.producerEpoch < other.producerEpoch : term.at < than.at
}
