/** The schedule of faults. Lanes run side by side, and each deals its faults from a shuffled deck, so no kind stays away for long. */
import type { RunOptions } from './checker/evidence.js'
import { longestLeaseMs } from './workload.js'

const kinds = {
  brokers: ['kill broker', 'pause broker', 'restart broker', 'move leaders', 'move coordinators'],
  members: [
    'kill member',
    'pause member',
    'restart member',
    'silence requests',
    'silence answers',
    'drain',
    'kill before EndTxn',
    'kill after EndTxn',
    'freeze member',
    'deploy',
  ],
  crashes: ['throw', 'reject', 'exit'],
  calls: ['step clock', 'resign', 'hand off', 'depose role', 'depose member'],
  watcher: ['pause watcher', 'silence watcher'],
  outage: ['kill all members'],
  stale: ['stale broker'],
  moves: ['move wallet', 'force wallet'],
} as const

export type FaultKind = (typeof kinds)[keyof typeof kinds][number]
export type Crash = (typeof kinds.crashes)[number]

/** The faults of a pod that take its wallets away. */
export const movingWallets: readonly FaultKind[] = [
  'kill member',
  'kill before EndTxn',
  'kill after EndTxn',
  'freeze member',
  'drain',
  'deploy',
]

export interface Lane {
  readonly kinds: readonly FaultKind[]
  readonly meanGapMs: number
  /** The lease that two of three lasting faults outlast. Default: the longest. */
  readonly leaseMs?: number
  /** A run of this length has to meet each kind. With 0 the lane goes on beyond the run's time until it has. */
  readonly minutes: number
  /** Whether the lane makes each of its faults once, before the other lanes begin. */
  readonly isFirst?: boolean
}

/** Only one lane may end or pause members, because a second would meet a process that the first has ended. */
export function lanesOf({
  placement,
  hasOnlyWallets,
  hasTransfers,
  hasCrashes,
  leaseMs,
}: Pick<RunOptions, 'placement' | 'hasOnlyWallets' | 'hasTransfers' | 'hasCrashes' | 'leaseMs'>): readonly Lane[] {
  const ofPods = hasTransfers
    ? { kinds: [...movingWallets, ...kinds.outage], minutes: 0 }
    : { kinds: movingWallets, minutes: 5 }
  const lanes: readonly Lane[] = hasOnlyWallets
    ? [
        { kinds: kinds.brokers, meanGapMs: 40_000, minutes: 10 },
        { ...ofPods, meanGapMs: 3_000, leaseMs },
        {
          kinds: ['silence requests', 'silence answers', 'depose member', 'step clock'],
          meanGapMs: 15_000,
          leaseMs,
          minutes: 5,
        },
      ]
    : [
        { kinds: kinds.brokers, meanGapMs: 25_000, minutes: 10 },
        hasCrashes
          ? { kinds: kinds.crashes, meanGapMs: 12_000, minutes: 0 }
          : { kinds: kinds.members, meanGapMs: 10_000, minutes: 10 },
        { kinds: kinds.calls, meanGapMs: 6_000, minutes: 10 },
        { kinds: kinds.watcher, meanGapMs: 50_000, minutes: 10 },
      ]
  const moves = { kinds: kinds.moves, meanGapMs: 5_000, minutes: hasOnlyWallets ? 5 : 10 }
  // Beside other faults, the broker would also miss aborts, which no guarantee covers. Its copy stays stale for the whole run.
  const stale = { kinds: kinds.stale, meanGapMs: 0, minutes: 0, isFirst: true }
  return [...lanes, ...(placement === 'partition' ? [moves] : []), ...(hasTransfers ? [stale] : [])]
}

export interface Fault {
  readonly kind: FaultKind
  /** The time since the end of the lane's last fault. */
  readonly afterMs: number
  /** For faults that last: two of three outlast a lease. */
  readonly forMs: number
  /** Two independent whole numbers, which choose among the possible victims and the variants of the fault. */
  readonly victim: number
  readonly variant: number
}

export function* faultsOf(lane: Lane, random: () => number): Generator<Fault, never> {
  const between = (low: number, high: number): number => Math.floor(low + random() * (high - low))
  const { meanGapMs, leaseMs = longestLeaseMs } = lane
  const scale = leaseMs / longestLeaseMs
  for (;;) {
    const deck = lane.kinds.map((kind) => ({ kind, place: random() })).sort((a, b) => a.place - b.place)
    for (const { kind } of deck) {
      yield {
        kind,
        afterMs: between(meanGapMs * 0.5, meanGapMs * 1.5),
        forMs: Math.round(scale * (random() < 1 / 3 ? between(1_000, 12_000) : between(18_000, 30_000))),
        victim: between(0, 2 ** 30),
        variant: between(0, 2 ** 30),
      }
    }
  }
}

export function pick<T>(items: readonly T[], choice: number): T {
  const item = items[choice % items.length]
  if (item === undefined) throw new RangeError('There is nothing to pick from')
  return item
}
