/** The payments of one seed, and the faults that they meet. Pure. */
import { seededRandom } from '../../../../../../src/testing/seeded-random.js'
import { pickerOf } from '../../world.js'
import type { Payment } from './history.js'

/** The `timeoutMs` of `pay`. It leaves 400 ms for a refund after `give` has run out of time. */
export const payTimeoutMs = 4_000
/** A message or a timer is given up after two attempts. */
export const pausesMs: readonly number[] = [300]
/** The delay of messages and timers. All their orders are committed before a trouble begins. */
export const orderMs = 2_000

export interface Plan {
  readonly trouble: 'payees dead' | 'payees killed in give' | 'give slow' | 'give queued' | 'shutdown' | 'Kafka away'
  readonly troubleMs: number
  /** Only a long lease lets a method outlast an outage of Kafka. */
  readonly leaseMs: number
  /** How many members serve the payers and the sources. */
  readonly members: number
  /** A successor with a new member id must wait for the lease of a killed process. */
  readonly keepsId: boolean
  /** During the trouble, the process that has run the first payment is replaced. */
  readonly move: { readonly by: 'shutdown' | 'kill'; readonly afterMs: number } | undefined
  readonly payments: readonly Payment[]
}

const troubles: readonly Plan['trouble'][] = [
  'payees dead',
  'give slow',
  'payees killed in give',
  'shutdown',
  'give queued',
  'payees dead',
  'Kafka away',
]
const recoveries: readonly Payment['recovery'][] = ['none', 'read', 'retry', 'refund', 'refund and time out']
/** Only a call without a recovery is repeated after an outage, so a plan has more of those. */
const plain: readonly Payment['recovery'][] = ['none', 'none']

export function planOf(seed: number): Plan {
  const random = seededRandom(seed ^ 0x6a09e667)
  const pick = pickerOf(random)
  const trouble = troubles[seed % troubles.length] ?? 'payees dead'
  const isOfPayees = trouble !== 'shutdown' && trouble !== 'Kafka away'
  const by = isOfPayees ? pick(undefined, undefined, 'shutdown', 'kill') : undefined
  return {
    trouble,
    troubleMs: (pick(1, 1, 2.5) + random() / 2) * payTimeoutMs,
    leaseMs: trouble === 'Kafka away' ? 12_000 : 3_000,
    members: trouble === 'shutdown' ? 1 : pick(1, 2),
    keepsId: pick(true, true, false),
    move: by && { by, afterMs: (0.7 + random() * pick(0.4, 1.5)) * payTimeoutMs },
    payments: (['message', 'timer', 'call'] as const)
      .flatMap((by) => [...recoveries, ...(by === 'call' ? plain : [])].map((recovery) => ({ by, recovery })))
      .map((payment, number) => ({ ...payment, number })),
  }
}
