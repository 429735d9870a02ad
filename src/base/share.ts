/**
 * The fair share names the owner that each shard of a set should have. A pure function, which every member computes
 * from its own view.
 *
 * Members carry out their parts at different times. So the result stays the same when any of its moves have been made.
 */

/** A member that takes shards. */
export interface Recipient<Id> {
  readonly id: Id
  readonly weight: number
  /** During a deploy: the member runs the version that joined last. Undefined at other times. */
  readonly isNew?: boolean | undefined
}

interface ShareAccount<Id> extends Recipient<Id> {
  /** The member's part of the shards, not rounded. */
  readonly fair: number
  readonly owned: number
}

/**
 * The owner that each shard should have; undefined without recipients. These have the same order on every member.
 *
 * Each recipient gets its part by weight, rounded, with the fewest moves. During a deploy none loses a shard.
 */
export function share<Id>(
  owners: readonly (Id | undefined)[],
  recipients: readonly Recipient<Id>[],
): readonly (Id | undefined)[] {
  const owned = new Map<Id | undefined, number>()
  for (const owner of owners) owned.set(owner, (owned.get(owner) ?? 0) + 1)
  // Whole numbers, so that a part that comes out even has no rounding error.
  const steps = ({ weight }: Recipient<Id>): number => Math.ceil(weight * 1_000)
  const total = sum(recipients.map(steps))
  const accounts = recipients.map((recipient) => ({
    ...recipient,
    fair: (owners.length * steps(recipient)) / total,
    owned: owned.get(recipient.id) ?? 0,
  }))
  const isDeploy = recipients.some(({ isNew }) => isNew !== undefined)
  const room = (isDeploy ? quotasInDeploy : evenQuotas)(owners.length, accounts)
  const kept = owners.map((owner) => {
    const left = owner === undefined ? 0 : (room.get(owner) ?? 0)
    if (owner === undefined || left === 0) return undefined
    room.set(owner, left - 1)
    return owner
  })
  const places = [...room].flatMap(([id, left]) => Array.from({ length: left }, () => id)).reverse()
  return kept.map((owner) => owner ?? places.pop())
}

/** The shards that rounding down leaves over stay where they are. The rest of them goes by the largest remainder. */
function evenQuotas<Id>(shards: number, accounts: readonly ShareAccount<Id>[]): Map<Id, number> {
  const quotas = new Map(accounts.map(({ id, fair }) => [id, Math.floor(fair)]))
  const claim = ({ fair, owned }: ShareAccount<Id>): number => (owned > fair ? 1 : 0) + (fair % 1)
  const roundedUp = accounts.filter(({ fair }) => fair % 1 > 0).sort((a, b) => claim(b) - claim(a))
  for (const { id, fair } of roundedUp.slice(0, shards - sum([...quotas.values()]))) quotas.set(id, Math.ceil(fair))
  return quotas
}

/**
 * Free shards go to new members, so that they move once. A new member gets no more than its part, so that the first one
 * is not overrun.
 */
function quotasInDeploy<Id>(shards: number, accounts: readonly ShareAccount<Id>[]): Map<Id, number> {
  const filling = accounts.map((account) => ({ ...account, quota: account.owned }))
  type Filling = (typeof filling)[number]
  const isPreferred = ({ isNew, quota, fair }: Filling): boolean => isNew === true && quota < fair
  const load = ({ quota, weight }: Filling): number => (quota + 1) / weight
  const isBetter = (a: Filling, b: Filling): boolean =>
    isPreferred(a) === isPreferred(b) ? load(a) < load(b) : isPreferred(a)
  for (let free = shards - sum(accounts.map(({ owned }) => owned)); free > 0; free--) {
    filling.reduce((best, next) => (isBetter(next, best) ? next : best)).quota += 1
  }
  return new Map(filling.map(({ id, quota }) => [id, quota]))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
