/** The retention of a compacted topic: how long Kafka keeps its tombstones and markers. Pure. */

export const retentionSetting = 'delete.retention.ms'
export const staleReplicaRunbook = 'docs/operations/stale-replicas.md#bring-a-broker-back'
export const refusedReplicaRunbook = 'docs/operations/stale-replicas.md#a-refused-replica'
export const whatComesBack = 'docs/operations/stale-replicas.md#what-can-come-back'

/** The default of our topics, and the least that is safe: a process that may not read the setting assumes it. */
export const shortestRetentionMs = 3_600_000

/** A setting that is a limit. Redpanda reports "no limit" as -1. Undefined if the cluster gives no number. */
export function limitOf(configs: ReadonlyMap<string, string | null> | undefined, setting: string): number | undefined {
  const limit = Number(configs?.get(setting) || Number.NaN)
  if (Number.isNaN(limit)) return undefined
  return limit < 0 ? Number.POSITIVE_INFINITY : limit
}

export function durationText(ms: number): string {
  if (ms === Number.POSITIVE_INFINITY) return 'an unlimited time'
  if (ms < 60_000) return `${Math.round(ms / 1_000)} s`
  return ms < 3_600_000 ? `${Math.floor(ms / 60_000)} min` : `${Number((ms / 3_600_000).toFixed(1))} h`
}
