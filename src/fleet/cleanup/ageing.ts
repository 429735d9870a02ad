/**
 * Removes leftovers that have neither a note nor a bar, once they are old. Only the live member with the lowest id does
 * it, because finding registrations takes a read of every partition of the coordination topic.
 */
import { sleep, wallNow } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { memberRole } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { FleetLog } from '../log/fleet-log.js'
import { sessionOf } from '../log/fleet-view.js'
import type { RowCommit } from '../log/row-commit.js'
import { removeIfDead, unjoinedIds } from './dead-roles.js'
import { leftoverRows, rewriteRows } from './leftover-rows.js'

export interface AgeingOptions {
  readonly services: Services
  readonly log: FleetLog
  readonly hasSession: () => boolean
  readonly isExpired: (member: MemberId) => boolean
  readonly forgetAfterMs: number
  readonly commit: (rows: RowCommit) => Promise<unknown>
}

/** Kafka's default retention: records from which an unclean end could be recovered are gone by then too. */
export const defaultForgetAfterMs: number = 7 * 24 * 3_600_000
const longestIntervalMs = 600_000

export class Ageing {
  readonly #options: AgeingOptions
  readonly #stopping = new AbortController()
  /** The ids without a member's row that the last round found, and when, in monotonic ms. */
  #unjoined = new Map<MemberId, number>()

  constructor(options: AgeingOptions) {
    this.#options = options
    if (options.forgetAfterMs !== Number.POSITIVE_INFINITY) void this.#watch()
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #watch(): Promise<void> {
    const { services, log, forgetAfterMs } = this.#options
    const { signal } = this.#stopping
    const intervalMs = Math.max(services.settings.policy.leaseMs, Math.min(forgetAfterMs / 4, longestIntervalMs))
    while (!signal.aborted) {
      try {
        await sleep(services.runtime, intervalMs, signal)
        if (!this.#isFirst()) continue
        await this.#ageRows()
        await this.#ageRegistrations()
      } catch (error) {
        const message = 'Orphaned records of the fleet could not be removed; trying again later'
        if (!signal.aborted) services.diagnostics.warn({ fleet: log.view.fleet, err: error }, message)
      }
    }
  }

  #isFirst(): boolean {
    const { services, log, hasSession, isExpired } = this.#options
    const isBefore = (other: MemberId): boolean =>
      other < services.settings.memberId && sessionOf(log.view, other) !== undefined && !isExpired(other)
    return hasSession() && ![...log.view.members.newest.keys()].some(isBefore)
  }

  /** The time by this process's clock and by the broker's. One wrong clock may delay a removal, but not hasten it. */
  async #now(): Promise<{ readonly earliest: bigint; readonly latest: bigint }> {
    const { services, log } = this.#options
    const coordination = await services.log(this.#deadline())
    const lease = coordination.stateOf(memberRole(log.view.fleet, services.settings.memberId))?.lease
    const own = wallNow(services.runtime)
    if (lease?.appendTime === undefined) return { earliest: own, latest: own }
    const brokers = lease.appendTime + BigInt(Math.round(services.runtime.monotonicNow() - lease.receivedAt))
    return own < brokers ? { earliest: own, latest: brokers } : { earliest: brokers, latest: own }
  }

  #deadline(): Deadline {
    return this.#options.services.cluster.deadline(2, this.#stopping.signal)
  }

  async #ageRows(): Promise<void> {
    const { services, log, forgetAfterMs, commit } = this.#options
    const { runtime } = services
    const { earliest, latest } = await this.#now()
    const due = await leftoverRows(log, runtime, (leftover) => {
      const { kind, row } = leftover
      // The row of a dead owner says when that member got the entity, not when it died. So it is first replaced by a
      // vacant row with the present time, which gives `start` the same `last`.
      if (row?.owner !== undefined) {
        return { ...leftover, replacement: { since: latest, lastMember: row.owner.member, isClean: false } }
      }
      const isOld = kind === 'entity' && Number(earliest - (row?.since ?? earliest)) >= forgetAfterMs
      return isOld || kind === 'request' ? leftover : undefined
    })
    await rewriteRows(log, runtime, due, commit)
  }

  async #ageRegistrations(): Promise<void> {
    const { services, log } = this.#options
    const { runtime } = services
    const logs = { services, log, coordination: await services.log(this.#deadline()) }
    const earlier = this.#unjoined
    const ids = await unjoinedIds(logs, this.#deadline())
    this.#unjoined = new Map(ids.map((id) => [id, earlier.get(id) ?? runtime.monotonicNow()]))
    for (const id of ids) {
      const seenAt = earlier.get(id)
      if (seenAt === undefined || sessionOf(log.view, id) !== undefined) continue
      await removeIfDead(logs, id, seenAt, this.#deadline())
    }
  }
}
