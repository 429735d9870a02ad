/**
 * Estimates how many messages are due on the fullest member: what it has reported, and all that this process has sent
 * too recently to be in that report. No I/O.
 */
import { type DueEntity, dueEntitiesText, type MessageReport } from '../../format/fleet/message-report.js'
import { loadOf } from '../log/fleet-view.js'
import { partitionsOwnedBy } from '../log/partitions.js'
import type { Membership } from '../member/membership.js'
import { tickMs } from '../placement/saturation.js'

interface Fullest {
  readonly member: string
  readonly due: number
  readonly mostDue: readonly DueEntity[]
}

/** An idle member does not publish an unchanged report again, so only time tells that a report includes a message. */
const reportedAfterMs = tickMs + 1_000
/** A partition that nobody counts for longer, beside others that are served, no longer holds back the feeds. */
const longestMoveMs = 60_000

export class DueEstimate {
  /** False from the start until all partitions were counted once, or there is no report to wait for. */
  isInformed = false
  readonly #ownReport: () => MessageReport | undefined
  readonly #member: Pick<Membership, 'member' | 'log' | 'isExpired'>
  #fullest: Fullest | undefined
  /** Messages in flight, and those of `#settled` and `#recent`. */
  #unreported = 0
  /** Messages whose sends have settled since the last `refresh`. */
  #settled = 0
  readonly #recent: { readonly at: number; readonly count: number }[] = []
  #incompleteSince: number | undefined

  constructor(member: Pick<Membership, 'member' | 'log' | 'isExpired'>, ownReport: () => MessageReport | undefined) {
    this.#member = member
    this.#ownReport = ownReport
  }

  get count(): number {
    return (this.#fullest?.due ?? 0) + this.#unreported
  }

  /** Sentences for people, without the last full stop. */
  get text(): string {
    const { member, due = 0, mostDue = [] } = this.#fullest ?? {}
    const named = dueEntitiesText(mostDue)
    return [
      ...(due > 0 ? [`Backlog of '${member}': ${due}`] : []),
      ...(named === '' ? [] : [`Most are for ${named}`]),
      ...(this.#unreported > 0 ? [`Sent since the members last reported: ${this.#unreported}`] : []),
      ...(this.#incompleteSince === undefined ? [] : ['The backlog of some partitions is unknown']),
    ].join('. ')
  }

  trackSending(count: number): void {
    this.#unreported += count
  }

  trackSettled(count: number): void {
    this.#settled += count
  }

  /** Takes back `trackSending` for messages that were not written. */
  trackUnsent(count: number): void {
    this.#unreported -= count
  }

  refresh(now: number): void {
    if (this.#settled > 0) this.#recent.push({ at: now, count: this.#settled })
    this.#settled = 0
    const { fullest, counted, owned } = this.#survey()
    this.#incompleteSince = counted === this.#member.log.view.partitions ? undefined : (this.#incompleteSince ?? now)
    // The messages of a partition that moves are in no report, and its next owner must hold them all.
    const isBlind =
      this.#incompleteSince !== undefined && (counted === 0 || now - this.#incompleteSince < longestMoveMs)
    if (!isBlind || (fullest?.due ?? 0) > (this.#fullest?.due ?? 0)) this.#fullest = fullest
    this.isInformed ||= !isBlind || (owned === 0 && now - (this.#incompleteSince ?? now) >= longestMoveMs)
    if (isBlind) return
    while (now - (this.#recent[0]?.at ?? now) >= reportedAfterMs) this.#unreported -= this.#recent.shift()?.count ?? 0
  }

  #survey(): { readonly fullest: Fullest | undefined; readonly counted: number; readonly owned: number } {
    const { view } = this.#member.log
    let fullest: Fullest | undefined
    let [counted, owned] = [0, 0]
    for (const member of view.members.newest.keys()) {
      if (this.#member.isExpired(member)) continue
      const share = partitionsOwnedBy(view, member) ?? 0
      owned += share
      // A member publishes its first report only after some seconds.
      const report =
        member === this.#member.member && !this.isInformed ? this.#ownReport() : loadOf(view, member)?.messages
      if (report === undefined) continue
      // Old records lack `due`. Their `pending` cannot stand in, because that includes timers.
      const { due = 0, mostDue = [], partitions } = report
      counted += Math.min(partitions, share)
      if (due > (fullest?.due ?? 0)) fullest = { member, due, mostDue }
    }
    return { fullest, counted, owned }
  }
}
