/** The schedule of faults. Lanes run side by side, and each deals its faults from a shuffled deck, so no kind stays away for long. */

export const lanes = {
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
  calls: ['step clock', 'resign', 'hand off', 'depose role', 'depose member'],
  watcher: ['pause watcher', 'silence watcher'],
} as const

export type Lane = keyof typeof lanes
export type FaultKind = (typeof lanes)[Lane][number]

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

const meanGapMs: Readonly<Record<Lane, number>> = { brokers: 25_000, members: 10_000, calls: 6_000, watcher: 50_000 }

export function* faultsOf(lane: Lane, random: () => number): Generator<Fault, never> {
  const between = (low: number, high: number): number => Math.floor(low + random() * (high - low))
  for (;;) {
    const deck = lanes[lane].map((kind) => ({ kind, place: random() })).sort((a, b) => a.place - b.place)
    for (const { kind } of deck) {
      yield {
        kind,
        afterMs: between(meanGapMs[lane] * 0.5, meanGapMs[lane] * 1.5),
        forMs: random() < 1 / 3 ? between(1_000, 12_000) : between(18_000, 30_000),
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
