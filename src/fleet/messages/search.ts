/**
 * Decides when the suspects of one process run. A death ends all fleets of a process, so they share one search.
 *
 * The suspects of the same number of deaths form a *class*, of which only a part runs at once, beside all other work.
 * Only a suspect that runs alone makes other messages wait.
 */

import { entryOf } from '../../base/maps.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import { inMicrotask, type Runtime, type Timer } from '../../base/runtime.js'
import type { Attempts } from '../../format/fleet/attempts.js'
import { groupSizeOf, longestTrialMs, mustRunAlone } from './attempt-rules.js'

/** One fleet of the process, as the search sees it: the messages that its member is receiving. */
export interface SearchedFleet {
  /** Whether all its running calls are slow ones, for which a suspect does not wait. */
  readonly isQuiet: boolean
  readonly hasSlow: boolean
  /** Called when other messages may begin again. */
  grant(): void
}

/** The place of one entity's suspects in the search, for one attempt. */
export interface Trial {
  readonly state: 'waiting' | 'shared' | 'alone'
  /** Whether its class lets no other suspect run beside it. */
  readonly isSole: boolean
  /** Whether slow calls were still running when it began to run alone. */
  readonly isBesideSlow: boolean
  /** Call it when `receive` turns out to wait for something. */
  trackSlow(): void
  /**
   * Call it when the attempt begins to run beside other messages. If it hangs, the trial ends after `longestTrialMs`.
   */
  share(): void
  end(): void
}

interface Entry extends Trial {
  state: Trial['state']
  isBesideSlow: boolean
  limit?: Timer
  admitted(): void
}

interface SuspectClass {
  readonly unfinished: number
  readonly waiting: Set<Entry>
  running: number
  /** The most entities that it has had at once. */
  size: number
  /** Runs while the class counts as quick. */
  quick: Timer | undefined
}

/** A class has this long to run its suspects one by one. */
const quickClassMs = 1_000
/**
 * Suspects run alone one after the other for this long. Then the other messages get as much time as those have taken.
 */
const alonePhaseMs = 1_000

const searches = new WeakMap<Runtime, Search>()

/** The runtime stands for the process, so that simulated processes have a search each. */
export function searchOf(runtime: Runtime): Search {
  return entryOf(searches, runtime, () => new Search(runtime))
}

export class Search {
  readonly fleets: Set<SearchedFleet> = new Set()
  readonly #runtime: Runtime
  readonly #classes = new Map<number, SuspectClass>()
  readonly #waitingAlone = new Set<Entry>()
  readonly #running = new Set<Entry>()
  /** Set while other messages stand back. `since` is when the first suspect began to run alone. */
  #phase: { since?: number } | undefined
  #nextPhaseAt = Number.NEGATIVE_INFINITY
  #phaseTimer: Timer | undefined
  #isReviewQueued = false

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  get stopsOthers(): boolean {
    return this.#phase !== undefined
  }

  /** `admitted` is called when a trial that had to wait may begin. The caller must end each trial. */
  join(attempts: Attempts, admitted: () => void): Trial {
    const of = mustRunAlone(attempts) ? undefined : this.#classOf(attempts)
    const entry: Entry = {
      state: 'waiting',
      isBesideSlow: false,
      get isSole() {
        return of === undefined || (of.running === 1 && roomOf(of) === 0)
      },
      admitted,
      trackSlow: () => of && this.#endQuick(of),
      share: () => {
        entry.state = 'shared'
        entry.limit?.cancel()
        if (this.#running.has(entry)) entry.limit = this.#runtime.setTimer(longestTrialMs, entry.end)
        this.#reviewSoon()
      },
      end: () => this.#end(entry, of),
    }
    if (of === undefined) this.#waitingAlone.add(entry)
    else {
      of.waiting.add(entry)
      of.size = Math.max(of.size, of.waiting.size + of.running)
      if (of.waiting.size <= roomOf(of) && !this.stopsOthers) this.#admit(entry, of)
    }
    this.#reviewSoon()
    return entry
  }

  /** Call it when a fleet may have become quiet. */
  trackQuiet(): void {
    if (this.stopsOthers) this.#reviewSoon()
  }

  #classOf({ unfinished }: Attempts): SuspectClass {
    const of: SuspectClass = this.#classes.get(unfinished) ?? {
      ...{ unfinished, waiting: new Set(), running: 0, size: 0 },
      quick: this.#runtime.setTimer(quickClassMs, () => this.#endQuick(of)),
    }
    this.#classes.set(unfinished, of)
    return of
  }

  #endQuick(of: SuspectClass): void {
    of.quick?.cancel()
    of.quick = undefined
    this.#reviewSoon()
  }

  #admit(entry: Entry, of: SuspectClass): void {
    of.waiting.delete(entry)
    of.running += 1
    entry.state = 'shared'
    this.#running.add(entry)
  }

  #end(entry: Entry, of: SuspectClass | undefined): void {
    entry.limit?.cancel()
    this.#waitingAlone.delete(entry)
    of?.waiting.delete(entry)
    if (this.#running.delete(entry) && of !== undefined) of.running -= 1
    this.#reviewSoon()
  }

  /** A mailbox must not be resumed from within its own call, or in the async context of another one's `receive`. */
  #reviewSoon(): void {
    if (this.#isReviewQueued) return
    this.#isReviewQueued = true
    inMicrotask(() => {
      this.#isReviewQueued = false
      inNoCallersContext(() => this.#review())
    })
  }

  #review(): void {
    this.#reviewAlone()
    for (const of of this.#classes.values()) {
      for (const entry of of.waiting) {
        if (this.stopsOthers || roomOf(of) <= 0) break
        this.#admit(entry, of)
        entry.admitted()
      }
      if (of.running + of.waiting.size > 0) continue
      of.quick?.cancel()
      this.#classes.delete(of.unfinished)
    }
  }

  #reviewAlone(): void {
    const [[next], [running]] = [this.#waitingAlone, this.#running]
    if (running?.state === 'alone') return
    const now = this.#runtime.monotonicNow()
    const tookMs = now - (this.#phase?.since ?? now)
    // Another suspect may be the deadly one, so none may still be running, however slow it is.
    const isWanted = next !== undefined && running === undefined
    if (this.stopsOthers && (!isWanted || tookMs >= alonePhaseMs)) {
      this.#phase = undefined
      this.#nextPhaseAt = now + tookMs
      for (const fleet of this.fleets) fleet.grant()
    }
    this.#phaseTimer?.cancel()
    if (!isWanted) return
    if (now < this.#nextPhaseAt) {
      this.#phaseTimer = this.#runtime.setTimer(this.#nextPhaseAt - now, () => this.#reviewSoon())
      return
    }
    this.#phase ??= {}
    const fleets = [...this.fleets]
    if (!fleets.every(({ isQuiet }) => isQuiet)) return
    this.#phase.since ??= now
    this.#waitingAlone.delete(next)
    this.#running.add(next)
    next.state = 'alone'
    next.isBesideSlow = fleets.some(({ hasSlow }) => hasSlow)
    next.admitted()
  }
}

function roomOf({ unfinished, size, quick, running }: SuspectClass): number {
  return groupSizeOf(unfinished, size, quick !== undefined) - running
}
