/**
 * Gets a token that this process alone holds (I3, own token): a plain epoch bump, then a compare-and-swap on the epoch
 * that it returned. The caller decides whether to bump: a challenge by the rules, an operator without them.
 */
import type { Coordinators } from './coordinator.js'
import type { Deadline } from './deadline.js'
import { type BumpLock, bumpExpecting, type EpochBumps, type ProducerIdAndEpoch } from './epoch-bump.js'

export type Bumped =
  | { readonly kind: 'bumped'; readonly idAndEpoch: ProducerIdAndEpoch }
  /** Somebody else bumped the epoch after our first bump. The old token is dead all the same. */
  | { readonly kind: 'overtaken' }
  /** The coordinator is finishing a transaction: repeat the lookup. */
  | { readonly kind: 'busy' }
  /** The epoch was not bumped, or a response was lost: back off, then repeat the lookup. */
  | { readonly kind: 'failed'; readonly cause: unknown }

/**
 * Bumps the epoch right after a lookup's response, under the same lock: twice, unless the first epoch `isEnough`. The
 * first bump is written in the tick of this call (I10, fresh knowledge). `secondDeadline` is called once the first has
 * deposed whoever led.
 */
export async function bumpTwice(
  { coordinators, epochBumps }: { readonly coordinators: Coordinators; readonly epochBumps: EpochBumps },
  lock: BumpLock,
  role: string,
  transactionTimeoutMs: number,
  deadline: Deadline,
  secondDeadline: () => Deadline,
  isEnough: (idAndEpoch: ProducerIdAndEpoch) => boolean = () => false,
): Promise<Bumped> {
  const first = await lock.bump(transactionTimeoutMs, coordinators.requestDeadline(deadline))
  if (first.kind === 'repeat-lookup') return { kind: 'busy' }
  if (first.kind === 'failed') return { kind: 'failed', cause: first.cause }
  epochBumps.unusedEpochs.set(role, first.idAndEpoch)
  if (isEnough(first.idAndEpoch)) return { kind: 'bumped', idAndEpoch: first.idAndEpoch }
  // Needed whatever transaction.version the cluster runs: any client may end its transactions by EndTxn 5, which hands
  // out the next epoch.
  const idAndEpoch = await bumpExpecting(coordinators, role, first.idAndEpoch, transactionTimeoutMs, secondDeadline())
  if (idAndEpoch === undefined) return { kind: 'overtaken' }
  epochBumps.unusedEpochs.set(role, idAndEpoch)
  return { kind: 'bumped', idAndEpoch }
}
