/**
 * Collects the past terms of a role for its page: those that the log still has, and those that the console saw.
 *
 * Reading them takes the whole log of a partition. So only two roles are read at a time, and a result is reused for 30 s. A request waits 10 s
 * at most: the reading goes on, and the next request gets its result.
 */

import { thrownMessage } from '../../base/errors.js'
import { takeFirst } from '../../base/maps.js'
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

/** Resolves with the terms of the role in the log, or with a `problem` after 10 s. Never rejects. */
export type HistoryOf = (role: string) => Promise<History>

export function cachedHistories(client: ConsoleClient, runtime: Runtime, signal: AbortSignal): HistoryOf {
  const cache = new Map<string, CachedHistory>()
  let readings = 0

  async function historyOf(role: string): Promise<History> {
    const known = cache.get(role)
    if (known !== undefined && runtime.monotonicNow() < known.goodUntil) return await withinWait(known.history)
    if (readings >= maxAtOnce)
      return { terms: [], problem: 'the console is busy reading the history of other roles; try again' }
    const reading: CachedHistory = { history: readOne(role), goodUntil: Number.POSITIVE_INFINITY }
    cache.delete(role)
    cache.set(role, reading)
    if (cache.size > maxKept) takeFirst(cache)
    void reading.history.then(({ problem }) => {
      if (problem === undefined) reading.goodUntil = runtime.monotonicNow() + goodForMs
      else cache.delete(role)
    })
    return await withinWait(reading.history)
  }

  async function withinWait(history: Promise<History>): Promise<History> {
    const problem = `reading the history takes more than ${longestWaitMs / 1_000} s; try again`
    return (await waitAtMost(runtime, longestWaitMs, history)) ?? { terms: [], problem }
  }

  async function readOne(role: string): Promise<History> {
    readings += 1
    try {
      return { terms: await client.history(role, { signal, timeoutMs: longestReadMs }) }
    } catch (error) {
      return { terms: [], problem: thrownMessage(error) }
    } finally {
      readings -= 1
    }
  }

  return historyOf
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
