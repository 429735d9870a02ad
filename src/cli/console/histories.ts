/**
 * Collects the past terms of a role for its page: those that the log still has, and those that the console saw.
 *
 * Reading them takes the whole log of a partition. So only two roles are read at a time, and a result is reused for
 * 30 s or until the role changes. A request waits 10 s at most: the reading goes on, and the next request gets its
 * result.
 */

import { thrownMessage } from '../../base/errors.js'
import { takeFirst } from '../../base/maps.js'
import { type Runtime, waitAtMost } from '../../base/runtime.js'
import type { PastTerm } from '../../election/history.js'
import type { JsonOf } from '../../format/json.js'
import { isForgetMember } from '../forget-member.js'
import type { ConsoleClient } from './observer.js'
import { problemText } from './problem-text.js'
import type { SeenTerm } from './role-registry.js'
import { isLate } from './silence.js'

/** A term in the JSON of the console: instants are ms since 1970, as text. */
export type TermJson = Omit<JsonOf<PastTerm>, 'toJSON' | 'ending' | 'confirmedAt'> & {
  /** `forgotten`: its holder fell silent, and `mandate forget` removed its lease. */
  readonly ending: SeenTerm['ending'] | 'forgotten'
  /** The time of the last renewal, if the holder fell silent before the term ended. */
  readonly silentSince?: string
}

export interface History {
  readonly terms: readonly PastTerm[]
  /** Why the log was not read. `terms` are then those of the last reading, if there was one. */
  readonly problem?: string
}

interface CachedHistory {
  readonly history: Promise<History>
  /** Monotonic ms until which the result is reused; infinite while the log is being read. */
  goodUntil: number
  /** The role's last change before the reading. */
  readonly changedAt: number | undefined
  /**
   * A reading that outlasts a request is reused also after a change. Otherwise a role that changes often would never
   * show its terms.
   */
  isQuick: boolean
}

const goodForMs = 30_000
const longestReadMs = 30_000
const longestWaitMs = 10_000
const maxKept = 100
const maxAtOnce = 2

/** Resolves with the terms of the role in the log, or with a `problem` after 10 s. Never rejects. */
export type HistoryOf = (role: string, changedAt: number | undefined) => Promise<History>

export function cachedHistories(client: ConsoleClient, runtime: Runtime, signal: AbortSignal): HistoryOf {
  const cache = new Map<string, CachedHistory>()
  /** The terms of each role's last complete reading. */
  const lastTerms = new Map<string, readonly PastTerm[]>()
  let readings = 0

  async function historyOf(role: string, changedAt: number | undefined): Promise<History> {
    const known = cache.get(role)
    const askedAt = runtime.monotonicNow()
    const isOutdated = known?.isQuick === true && known.changedAt !== changedAt
    if (known !== undefined && askedAt < known.goodUntil && !isOutdated) return await withinWait(known.history)
    if (readings >= maxAtOnce)
      return { terms: [], problem: 'the console is busy reading the history of other roles; try again' }
    const reading: CachedHistory = {
      history: readOne(role),
      goodUntil: Number.POSITIVE_INFINITY,
      changedAt,
      isQuick: false,
    }
    cache.delete(role)
    cache.set(role, reading)
    if (cache.size > maxKept) takeFirst(cache)
    void reading.history.then(({ problem }) => {
      reading.isQuick = runtime.monotonicNow() - askedAt < longestWaitMs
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
      const terms = await client.history(role, { signal, timeoutMs: longestReadMs })
      lastTerms.delete(role)
      lastTerms.set(role, terms)
      if (lastTerms.size > maxKept) takeFirst(lastTerms)
      return { terms }
    } catch (error) {
      return { terms: [], problem: problemText(thrownMessage(error)) }
    } finally {
      readings -= 1
    }
  }

  return async (role, changedAt) => {
    const history = await historyOf(role, changedAt)
    return history.problem === undefined ? history : { ...history, terms: lastTerms.get(role) ?? [] }
  }
}

/**
 * The terms from the log (`read`) and those that the console saw (`seen`) as one list, newest first.
 *
 * If both have a term, the fields from the log count. Only its ending may come from the console, because the log
 * does not record expiry. The term of `mandate forget` is left out, because nobody led in it.
 */
export function timelineOf(read: readonly PastTerm[], seen: readonly SeenTerm[]): readonly TermJson[] {
  // The token identifies a term. The number of the term may differ between log and console where it is not exact.
  const terms = new Map<string, TermJson>()
  for (const { token, term, beganAt, endedAt, silentSince, leaseMs: _, hasExited: __, ...rest } of seen) {
    terms.set(token.toString(), {
      ...rest,
      token: token.toString(),
      term: term.toString(),
      beganAt: String(beganAt),
      ...(endedAt === undefined ? {} : { endedAt: String(endedAt) }),
      ...(silentSince === undefined ? {} : { silentSince: String(silentSince) }),
    })
  }
  for (const one of read) {
    const { confirmedAt, ...fields } = one.toJSON()
    const known = terms.get(fields.token)
    const wasSeenToEnd = one.ending === 'open' && known !== undefined && known.ending !== 'open'
    const { ending, endedAt } = wasSeenToEnd ? known : fields
    const { endedAt: __, ...begun } = fields
    const same = seen.find(({ token }) => token.equals(one.token))
    const { leaseMs } = same ?? seen.at(-1) ?? {}
    const silentSince = (same?.hasExited && known?.silentSince) || confirmedAt
    const wasSeenSilent = wasSeenToEnd && known.silentSince !== undefined
    const silence = wasSeenSilent || fellSilent(one, leaseMs) ? { silentSince } : {}
    terms.set(fields.token, { ...begun, ending, ...(endedAt === undefined ? {} : { endedAt }), ...silence })
  }
  const newestFirst = [...terms.values()].sort((a, b) => (BigInt(a.term) < BigInt(b.term) ? 1 : -1))
  return newestFirst.flatMap((term, index): readonly TermJson[] => {
    if (isForgetMember(term.holder)) return []
    const wasRemoved = ['succeeded', 'expired'].includes(term.ending) && isForgetMember(newestFirst[index - 1]?.holder)
    return [wasRemoved ? { ...term, ending: 'forgotten' } : term]
  })
}

/**
 * A healthy holder resigns, or sends its exit notice, up to one renewal interval after its last renewal, so an end
 * after a silence must come late. Compaction removes the oldest leases first, so a term that the log has includes its
 * last renewal.
 */
function fellSilent({ ending, confirmedAt, endedAt }: PastTerm, leaseMs: number | undefined): boolean {
  if (endedAt === undefined) return false
  return leaseMs === undefined ? ending === 'succeeded' : isLate(Number(endedAt - confirmedAt), leaseMs)
}
