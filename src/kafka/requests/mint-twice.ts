/**
 * The mints that make a token which this process alone holds (I3, own token): a plain one, then a compare-and-swap on
 * the pair that the first one answered.
 *
 * It must not decide whether to mint: a challenge decides by the rules, an operator without them.
 */
import type { Coordinators } from './coordinator.js'
import type { Deadline } from './deadline.js'
import { type Minting, type MintLock, mintExpecting, type ProducerPair } from './mint.js'

export type Minted =
  | { readonly kind: 'minted'; readonly pair: ProducerPair }
  /** Somebody else minted after the first mint. The old token is dead all the same. */
  | { readonly kind: 'overtaken' }
  /** The coordinator is finishing a transaction: repeat the lookup. */
  | { readonly kind: 'busy' }
  /** Nothing was minted, or an answer was lost: back off, then repeat the lookup. */
  | { readonly kind: 'failed'; readonly cause: unknown }

/**
 * Mints in a turn whose lookup was just answered: twice, unless the first pair `isEnough`. The first mint is written
 * in the tick of this call (I10, fresh knowledge). `secondDeadline` is called once the first has deposed whoever led.
 */
export async function mintTwice(
  { coordinators, minting }: { readonly coordinators: Coordinators; readonly minting: Minting },
  lock: MintLock,
  role: string,
  transactionTimeoutMs: number,
  deadline: Deadline,
  secondDeadline: () => Deadline,
  isEnough: (pair: ProducerPair) => boolean = () => false,
): Promise<Minted> {
  const first = await lock.mint(transactionTimeoutMs, coordinators.requestDeadline(deadline))
  if (first.kind === 'repeat-lookup') return { kind: 'busy' }
  if (first.kind === 'failed') return { kind: 'failed', cause: first.cause }
  minting.unusedPairs.set(role, first.pair)
  if (isEnough(first.pair)) return { kind: 'minted', pair: first.pair }
  // Needed whatever transaction.version the cluster runs: any client may end its transactions by EndTxn 5, which hands
  // out the next epoch.
  const pair = await mintExpecting(coordinators, role, first.pair, transactionTimeoutMs, secondDeadline())
  if (pair === undefined) return { kind: 'overtaken' }
  minting.unusedPairs.set(role, pair)
  return { kind: 'minted', pair }
}
