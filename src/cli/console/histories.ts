/**
 * Collects the past terms of a role for its page: those that the log still has, and those that the console saw.
 *
 * Reading them takes the whole log of a partition. So only two roles are read at a time, and a result is reused for 30 s. A request waits 10 s
 * at most: the reading goes on, and the next request gets its result.
 */

import { thrownMessage } from '../../base/errors.js'
import { type Runtime, waitAtMost } from '../../base/runtime.js'
import type { PastTerm } from '../../election/history.js'
import type { JsonOf } from '../../format/json.js'
import type { ConsoleClient } from './observer.js'
import type { SeenTerm } from './role-registry.js'

/** A term in the JSON of the console: instants are ms since 1970, as text. */
export type TermJson = Omit<JsonOf<PastTerm>, 'toJSON' | 'ending' | 'confirmedAt'> & {
  readonly ending: SeenTerm['ending']
}

export interface History {
  readonly terms: readonly PastTerm[]
  /** Why `terms` is empty although the log was not read. */
  readonly problem?: string
}

interface CachedHistory {
  readonly history: Promise<History>
  /** Monotonic ms until which the result is reused; infinite while the log is being read. */
  goodUntil: number
}

const goodForMs = 30_000
const longestReadMs = 30_000
const longestWaitMs = 10_000
const maxKept = 100
const maxAtOnce = 2

export class Histories {
  readonly #client: ConsoleClient
  readonly #runtime: Runtime
  readonly #signal: AbortSignal
  readonly #read = new Map<string, CachedHistory>()
  #readings = 0

  constructor(client: ConsoleClient, runtime: Runtime, signal: AbortSignal) {
    this.#client = client
    this.#runtime = runtime
    this.#signal = signal
  }

  /** The terms of the role in the log, or a `problem` after 10 s. Never rejects. */
  async of(role: string): Promise<History> {
    const known = this.#read.get(role)
    if (known !== undefined && this.#runtime.monotonicNow() < known.goodUntil)
      return await this.#withinWait(known.history)
    if (this.#readings >= maxAtOnce)
      return { terms: [], problem: 'the console is busy reading the history of other roles; try again' }
    const reading: CachedHistory = { history: this.#readOne(role), goodUntil: Number.POSITIVE_INFINITY }
    this.#read.delete(role)
    this.#read.set(role, reading)
    for (const oldest of this.#read.keys()) {
      if (this.#read.size <= maxKept) break
      this.#read.delete(oldest)
    }
    void reading.history.then(({ problem }) => {
      if (problem === undefined) reading.goodUntil = this.#runtime.monotonicNow() + goodForMs
      else this.#read.delete(role)
    })
    return await this.#withinWait(reading.history)
  }

  async #withinWait(history: Promise<History>): Promise<History> {
    const problem = `reading the history takes more than ${longestWaitMs / 1_000} s; try again`
    return (await waitAtMost(this.#runtime, longestWaitMs, history)) ?? { terms: [], problem }
  }

  async #readOne(role: string): Promise<History> {
    this.#readings += 1
    try {
      return { terms: await this.#client.history(role, { signal: this.#signal, timeoutMs: longestReadMs }) }
    } catch (error) {
      return { terms: [], problem: thrownMessage(error) }
    } finally {
      this.#readings -= 1
    }
  }
}

/**
 * The terms from the log (`read`) and those that the console saw (`seen`) as one list, newest first.
 *
 * If both have a term, the fields from the log count. Only its ending may come from the console, because the log
 * does not record expiry.
 */
export function timelineOf(read: readonly PastTerm[], seen: readonly SeenTerm[]): readonly TermJson[] {
  // The token identifies a term. The number of the term may differ between log and console where it is not exact.
  const terms = new Map<string, TermJson>()
  for (const { token, term, beganAt, endedAt, ...rest } of seen) {
    terms.set(token.toString(), {
      ...rest,
      token: token.toString(),
      term: term.toString(),
      beganAt: String(beganAt),
      ...(endedAt === undefined ? {} : { endedAt: String(endedAt) }),
    })
  }
  for (const one of read) {
    const { confirmedAt: _, ...fields } = one.toJSON()
    const known = terms.get(fields.token)
    const wasSeenToEnd = one.ending === 'open' && known !== undefined && known.ending !== 'open'
    const { ending, endedAt } = wasSeenToEnd ? known : fields
    const { endedAt: __, ...begun } = fields
    terms.set(fields.token, { ...begun, ending, ...(endedAt === undefined ? {} : { endedAt }) })
  }
  return [...terms.values()].sort((a, b) => (BigInt(a.term) < BigInt(b.term) ? 1 : -1))
}
