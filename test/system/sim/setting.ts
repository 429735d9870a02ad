/** What a seed decides before anything begins: the shape of the cluster, its pace, its members. */
export interface Setting {
  readonly seed: number
  readonly brokers: 1 | 3
  readonly transactionVersion: 0 | 2
  readonly coordinationPartitions: number
  /** Members of this library write to all but the last, which is for other ports: who adopts an epoch knows nothing of its sequences. */
  readonly guardedPartitions: number
  readonly roles: readonly string[]
  readonly members: number
  readonly leaseMs: number
  readonly requestTimeoutMs: number
  readonly faultMs: number
  readonly faults: number
  readonly pace: 'quick' | 'slow' | 'uneven'
  readonly deleteRetentionMs: number
  /** A Fetch brings one batch and no more, as one does that meets the end of a segment. */
  readonly fetchesOneBatch: boolean
  /** With the small limit, large records that were planned and encoded as one batch are refused, and planned again as several. */
  readonly maxMessageBytes: number
  /** Other ports abort their first transaction and stand still, so they hold an epoch of which the log shows nothing. */
  readonly portsStumble: boolean
  /** Members set `exitNotice`, and exit besides their other faults. */
  readonly hasExits?: boolean
}

export function settingOf(seed: number, random: () => number): Setting {
  const pick = <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
  return {
    seed,
    brokers: pick(1, 3, 3),
    transactionVersion: pick(0, 2, 2),
    coordinationPartitions: pick(1, 2),
    guardedPartitions: 3,
    roles: pick(['orders'], ['orders'], ['orders', 'payments']),
    members: pick(2, 3, 3, 4),
    leaseMs: 3_000,
    requestTimeoutMs: pick(500, 1_000, 2_000),
    faultMs: 25_000,
    faults: 2 + Math.floor(random() * 7),
    pace: pick('quick', 'slow', 'uneven'),
    deleteRetentionMs: pick(8_000, 60_000, 86_400_000),
    fetchesOneBatch: pick(false, false, true),
    // Not drawn, so that the seeds of `seeds.txt` keep their stories.
    maxMessageBytes: seed % 7 === 1 ? 10_000 : 1_000_000,
    portsStumble: seed % 9 === 4,
  }
}
