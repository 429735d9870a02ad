/** The orders of one seed, and the faults that they meet. Pure. */
import { seededRandom } from '../../../../../../src/testing/seeded-random.js'
import { pickerOf } from '../../world.js'

export const leaseMs = 3_000
export const partitions = 2
/** That of the cards. `serve` accepts no less. */
export const idMs: number = 4 * leaseMs
export const checkoutTimeoutMs = 4_000
/** The delay of messages and timers. All orders are committed before a fault begins. */
export const orderMs = 2_000

/** The input of all methods. Each order has an entity and cards of its own. */
export interface Order {
  readonly number: number
  readonly by: 'message' | 'timer'
  readonly hasId: boolean
  /** What `checkout` does while the carrier is down. A poll is a synchronous method that changes nothing. */
  readonly reaction: 'throws' | 'postpones' | 'times out' | 'passes on an error' | 'polls and postpones'
  /** How it charges: one card, one after a read, or two cards. */
  readonly charges: 'once' | 'after a read' | 'in turn' | 'at once'
  /** Its charges are tasks of a pool that all orders of the process share. */
  readonly isPooled?: boolean
  /** It first takes a lock with `onRetry: 'repeat'`, and its poll is an async method with that option. */
  readonly asksAnew?: boolean
  /** It first reads a long statement, so that its journal is large. */
  readonly isLarge?: boolean
}

export interface Plan {
  /** From the time at which the orders are due. */
  readonly outageMs: number
  /** A shutdown or a kill hits the process that has run the first order. */
  readonly fault: 'none' | 'shutdown' | 'kill' | 'newcomer' | 'Kafka away' | 'cards killed' | 'all killed'
  /** From the first run of an order. */
  readonly faultAfterMs: number
  /** The time until the successor starts, or until Kafka is back. */
  readonly gapMs: number
  readonly keepsId: boolean
  /** How many members serve the orders. */
  readonly members: number
  /** If false, the members of the orders serve the cards too. */
  readonly hasBank: boolean
  /** The network between the processes loses and delays calls until the carrier is back. */
  readonly hasMishaps: boolean
  /** Without a policy, the backoff grows to 30 s. */
  readonly pausesMs: readonly number[] | undefined
  /** A customer keeps calling each card, so that its writes delete the expired ids. */
  readonly areCardsBusy: boolean
  readonly orders: readonly Order[]
}

const faults: readonly Plan['fault'][] = [
  'shutdown',
  'kill',
  'none',
  'shutdown',
  'newcomer',
  'kill',
  'Kafka away',
  'cards killed',
  'shutdown',
]
const reactions: readonly Order['reaction'][] = [
  'throws',
  'postpones',
  'times out',
  'passes on an error',
  'polls and postpones',
]

export function planOf(seed: number): Plan {
  const random = seededRandom(seed ^ 0x5be0cd19)
  const pick = pickerOf(random)
  const fault = faults[seed % faults.length] ?? 'none'
  return {
    outageMs: (1.5 + random()) * idMs,
    fault,
    // Most faults meet the first attempts, which have stored nothing yet.
    faultAfterMs: random() * pick(100, 500, checkoutTimeoutMs, idMs),
    gapMs: pick(random() * leaseMs, (1.2 + random() / 2) * idMs),
    keepsId: pick(true, false),
    members: pick(1, 1, 2),
    hasBank: fault === 'cards killed' || pick(true, false),
    hasMishaps: pick(false, false, true),
    pausesMs: pick(undefined, [300, 4_000], [6_000], [1_000, 1.2 * idMs]),
    areCardsBusy: false,
    orders: reactions
      .flatMap((reaction) => [true, false].map((hasId) => ({ reaction, hasId })))
      .map((order, number) => ({
        ...order,
        number,
        by: pick('message', 'timer'),
        charges: pick('once', 'after a read', 'in turn', 'at once'),
      })),
  }
}

/** An owner of orders dies only with the cards. Otherwise busy cards may drop the ids of its unstored calls. */
const faultsAtBusyCards: readonly Plan['fault'][] = ['shutdown', 'all killed', 'Kafka away', 'none', 'all killed']

/** The plan of a seed's second story. Each gap outlasts `idMs`, and each retry comes soon after it. */
export function busyPlanOf(seed: number): Plan {
  const random = seededRandom(seed ^ 0x1f83d9ab)
  const pick = pickerOf(random)
  return {
    outageMs: (1.2 + random() / 2) * idMs,
    fault: faultsAtBusyCards[seed % faultsAtBusyCards.length] ?? 'none',
    faultAfterMs: random() * pick(100, 500, 500, checkoutTimeoutMs),
    gapMs: (1.2 + random()) * idMs,
    keepsId: pick(true, false),
    members: pick(1, 1, 2),
    hasBank: pick(true, false),
    hasMishaps: false,
    pausesMs: pick([300, 2_000], [2_000]),
    areCardsBusy: true,
    orders: reactions.map((reaction, number) => ({
      reaction,
      number,
      hasId: pick(true, false),
      by: pick('message', 'timer'),
      charges: pick('once', 'after a read', 'in turn', 'at once'),
      isPooled: pick(true, true, false),
      asksAnew: pick(true, false),
      isLarge: pick(true, false, false),
    })),
  }
}

export function cardsOf({ number, charges }: Order): readonly string[] {
  return charges === 'in turn' || charges === 'at once' ? [`card ${number}`, `voucher ${number}`] : [`card ${number}`]
}
