/**
 * Decides when to warn of a replica of one of our topics that stays out of sync. Pure.
 *
 * Each replica compacts alone. One that is away for longer than the retention never gets some tombstones and markers.
 * Kafka does not say since when a replica is out of sync, so all times count from this process's first sight of it.
 */

import { entryOf } from '../../base/maps.js'
import { durationText, retentionSetting, shortestRetentionMs, staleReplicaRunbook } from '../../base/retention.js'
import type { MetadataTopic } from '../../kafka/requests/api-table.js'

type Partition = MetadataTopic['partitions'][number]

/** Longer than a broker is away in a rolling restart. */
const longestQuietMs = 15 * 60_000

interface Absence {
  /** When each partition's replica was first seen out of sync, in monotonic ms. */
  readonly since: Map<number, number>
  /** How many of the stages have been reported. */
  reported: number
}

export interface ReplicaWarning {
  readonly broker: number
  readonly message: string
}

/**
 * None for a partition without a leader: nobody writes or compacts there, and an absent replica may be the only good
 * one.
 */
export function replicasOutOfSync({ leaderId, replicas, inSyncReplicas }: Partition): readonly number[] {
  return leaderId < 0 ? [] : replicas.filter((broker) => !inSyncReplicas.includes(broker))
}

/** How long a replica may be out of sync. `retentionMs` is undefined if the setting cannot be read. */
export function allowanceText(retentionMs: number | undefined): string {
  return retentionMs === undefined
    ? `the topic's ${retentionSetting}, which this process cannot read and assumes to be ${durationText(shortestRetentionMs)}`
    : `${durationText(retentionMs)}, the topic's ${retentionSetting}`
}

export class AbsentReplicas {
  readonly #topic: string
  readonly #absences = new Map<number, Absence>()

  constructor(topic: string) {
    this.#topic = topic
  }

  /**
   * Takes a Metadata response. One absence of a broker gives at most three warnings, and a fourth if it ends too late.
   */
  track(partitions: readonly Partition[], retentionMs: number | undefined, now: number): readonly ReplicaWarning[] {
    const limitMs = retentionMs ?? shortestRetentionMs
    if (limitMs === Number.POSITIVE_INFINITY) return []
    this.#update(partitions, now)
    const stagesMs = [Math.min(longestQuietMs, limitMs / 4), 0.75 * limitMs, limitMs]
    const allowance = allowanceText(retentionMs)
    const warnings: ReplicaWarning[] = []
    for (const [broker, absence] of this.#absences) {
      const warn = (state: string): void => {
        warnings.push({ broker, message: `Broker ${broker} ${state}; see ${staleReplicaRunbook}` })
      }
      if (absence.since.size === 0) {
        this.#absences.delete(broker)
        if (absence.reported < stagesMs.length) continue
        warn(
          `is no longer out of sync for topic '${this.#topic}', after more than ${allowance}. If it has kept its old copy of the topic, deleted records can come back when it leads. Replace its replicas`,
        )
        continue
      }
      const seenMs = now - [...absence.since.values()].reduce((a, b) => Math.min(a, b))
      const reached = stagesMs.filter((ms) => seenMs >= ms).length
      if (reached <= absence.reported) continue
      absence.reported = reached
      const seen = `is out of sync for topic '${this.#topic}'. This process has seen that for ${durationText(seenMs)}, and it may have begun earlier`
      warn(
        seenMs < limitMs
          ? `${seen}. A replica may be out of sync for ${allowance}, so at most ${durationText(limitMs - seenMs)} are left. After that, it can bring deleted records back. Get the broker in sync before then`
          : `${seen}. That is longer than ${allowance}. Do not let the broker return with its old copy of the topic, which can bring deleted records back`,
      )
    }
    return warnings
  }

  #update(partitions: readonly Partition[], now: number): void {
    for (const one of partitions) {
      // A replica cannot catch up while the partition has no leader, so its absence goes on.
      if (one.leaderId < 0) continue
      const absent = replicasOutOfSync(one)
      for (const [broker, { since }] of this.#absences) if (!absent.includes(broker)) since.delete(one.partition)
      for (const broker of absent) {
        const absence = entryOf(this.#absences, broker, () => ({ since: new Map(), reported: 0 }))
        if (!absence.since.has(one.partition)) absence.since.set(one.partition, now)
      }
    }
  }
}
