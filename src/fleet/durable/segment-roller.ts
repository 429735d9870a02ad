/**
 * Makes Kafka end the segment that holds an erasure, if nothing else is written to its partition. Only then can the
 * cleaner remove the erased bytes.
 *
 * It keeps nothing of its own. The erasure's tombstone stays in the log until the segment has ended, so any member that
 * reads the partition finds the same work.
 */

import { sleep, type Timer, wallNow } from '../../base/runtime.js'
import { WarningLimit } from '../../base/warning-limit.js'
import { passOver, type Services } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { rollKey } from '../../format/fleet/erasure.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import { readSettings } from '../../kafka/requests/topic.js'
import type { StorageContext } from './member-storage.js'
import { Erasures } from './store/erasures.js'

/** A tenth of a segment's time lies between two rounds on average, within these limits. */
const intervalMs = { least: 200, most: 60_000 }
/** By then a member that has any work has indexed most partitions, and need not search them. */
const searchAfterMs = 600_000

export class SegmentRoller {
  readonly #context: StorageContext
  readonly #services: Services
  readonly #stopped = new AbortController()
  readonly #unlisten: (() => void) | undefined
  /** What a search has found in partitions that this member does not index. */
  readonly #found = new Map<number, Erasures>()
  #searchTimer: Timer | undefined
  #isRunning = false
  #hasNews = false
  readonly #failureWarning = new WarningLimit()

  constructor(context: StorageContext, services: Services) {
    const { store, settings, membership } = context
    this.#context = context
    this.#services = services
    store.onErasure = () => this.#wake()
    if (store.indexedPartitions.length > 0) this.#wake()
    if (settings.isByPartition) return
    // Where entities are owned one by one, the member that has gone may have been the only one to index a partition.
    const { log } = membership
    this.#searchLater()
    this.#unlisten = log.listen({
      changed: (keys) => {
        const hasGone = keys?.some(
          (key) => key.kind === 'member' && log.view.members.newest.get(key.member)?.row?.isGone !== false,
        )
        if (hasGone !== false) this.#searchLater()
      },
    })
  }

  stop(): void {
    this.#stopped.abort()
    this.#searchTimer?.cancel()
    this.#unlisten?.()
  }

  get #partitions(): readonly (readonly [number, Erasures])[] {
    const all = new Map([...this.#found, ...this.#context.store.erasures])
    return [...all].filter(([, { lastAt }]) => lastAt >= 0)
  }

  #wake(): void {
    this.#hasNews = true
    if (!this.#isRunning && this.#partitions.length > 0) void this.#run()
  }

  async #run(): Promise<void> {
    const { runtime, store } = this.#context
    const { signal } = this.#stopped
    this.#isRunning = true
    while (this.#hasNews && !signal.aborted && store.ended === undefined) {
      this.#hasNews = false
      const pauseMs = await this.#round().catch((error: unknown) => this.#failed(error))
      await sleep(runtime, pauseMs * (0.5 + runtime.random()), signal).catch(() => undefined)
    }
    this.#isRunning = false
  }

  /** Returns the pause before the next round, in ms. */
  async #round(): Promise<number> {
    const { membership, runtime, store } = this.#context
    const { cluster } = this.#services
    const deadline = cluster.deadline(1, this.#stopped.signal)
    const segmentMs = segmentMsOf(await readSettings(cluster, store.topic, deadline))
    const pauseMs = Math.max(intervalMs.least, Math.min(segmentMs / 10, intervalMs.most))
    const open = this.#partitions.filter(([, erasures]) => erasures.needsRoll(segmentMs))
    if (open.length > 0) this.#hasNews = true
    const records = [{ key: utf8(rollKey), value: null, headers: [], timestamp: wallNow(runtime) }]
    const targets = open
      .filter(([, { lastAt }]) => membership.brokerNow() > lastAt + segmentMs + pauseMs)
      .map(([partition]) => ({ topic: store.topic, partition, records }))
    // The write changes no key, so it needs no fence. In a transaction it could hold up the member's other writes.
    if (targets.length > 0) await appendPlain(cluster, 'the record that ends a segment', targets, deadline)
    for (const { partition } of targets) this.#found.delete(partition)
    this.#failureWarning.reset()
    return pauseMs
  }

  #searchLater(): void {
    this.#searchTimer ??= this.#context.runtime.setTimer(searchAfterMs, () => {
      this.#searchTimer = undefined
      this.#search().catch(() => (this.#stopped.signal.aborted ? undefined : this.#searchLater()))
    })
  }

  async #search(): Promise<void> {
    const { membership, store } = this.#context
    const pass = { topic: store.topic, subject: { fleet: membership.fleet }, signal: this.#stopped.signal }
    for (let partition = 0; partition < store.partitionCount && store.ended === undefined; partition++) {
      if (store.indexedPartitions.includes(partition)) continue
      const erasures = new Erasures()
      for await (const records of passOver(this.#services, partition, pass)) {
        for (const { key, value, timestamp } of records) {
          if (key !== null && value === null) erasures.takeTombstone(key, Number(timestamp))
          erasures.trackAppend(Number(timestamp))
        }
      }
      this.#found.set(partition, erasures)
      this.#wake()
    }
  }

  #failed(error: unknown): number {
    const { membership, store } = this.#context
    const message = `Erased state may stay in '${store.topic}' for longer, because its log segment could not be rolled for compaction; trying again later`
    if (this.#failureWarning.allows() && !this.#stopped.signal.aborted) {
      this.#services.diagnostics.warn({ fleet: membership.fleet, topic: store.topic, err: error }, message)
    }
    this.#hasNews = true
    return intervalMs.most
  }
}

/** Kafka ends a segment of a compacted topic after the shorter of the two times. */
function segmentMsOf(settings: Awaited<ReturnType<typeof readSettings>>): number {
  const times = ['segment.ms', 'max.compaction.lag.ms']
    .map((name) => Number(settings?.get(name)))
    .filter((ms) => ms > 0)
  if (times.length === 0) throw new Error('The cluster does not show the setting segment.ms')
  return Math.min(...times)
}
