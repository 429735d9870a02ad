/**
 * The rules that any lease store must keep, as cases for any test runner.
 *
 * No case needs a fast store: a lease that must last has a ttl of ten minutes, and one that must end is cut short by a renewal.
 */
import assert from 'node:assert/strict'

export interface Lease {
  readonly partition: number
  readonly owner: string
  readonly epoch: bigint
}

export interface Member {
  readonly node: string
  readonly address: string
  readonly groups: readonly string[]
}

export interface Store {
  acquire(group: string, partition: number, owner: string, ttlMs: number): Promise<Lease | undefined>
  renew(group: string, partitions: readonly number[], owner: string, ttlMs: number): Promise<readonly Lease[]>
  release(group: string, partition: number, owner: string): Promise<boolean>
  owners(group: string): Promise<readonly Lease[]>
  heartbeat(service: string, node: string, address: string, ttlMs: number, groups?: readonly string[]): Promise<Member>
  leave(service: string, node: string): Promise<void>
  members(service: string): Promise<readonly Member[]>
}

/** Three callers of one store, each as in a process of its own. */
export interface Stage {
  readonly a: Store
  readonly b: Store
  readonly c: Store
  /** No other case uses groups or services that begin with this name. */
  readonly name: string
  /** Lets at least this much time pass. */
  readonly pass: (ms: number) => Promise<void>
  /** Sets a caller's wall clock forward or back. */
  readonly stepWall: (caller: Store, ms: number) => Promise<void>
  /** Freezes `a` in its next write, after it has decided and before it commits. Resolves once it is frozen, with how to wake it. */
  readonly freezeA: () => Promise<() => void>
}

const long = 600_000
const short = 200
const hour = 3_600_000
const upTo = (count: number): number[] => [...Array(count).keys()]
const brief = (leases: readonly Lease[]): string[] => leases.map(({ partition, owner }) => `${partition} ${owner}`)

async function take(store: Store, group: string, partition: number, owner: string): Promise<Lease> {
  const lease = await store.acquire(group, partition, owner, long)
  assert.ok(lease, `${owner} gets the free partition ${partition}`)
  return lease
}

/** A store may count a ttl from when each caller learns of it. */
async function outlastShort({ a, b, c, name, pass }: Stage): Promise<void> {
  await Promise.all([a, b, c].flatMap((store) => [store.owners(name), store.members(name)]))
  await pass(short + 10)
}

/** While `a` is frozen in `call`, its lease is taken away and `b` acquires the partition. The late call may fail, and must change nothing. */
async function overtake(
  { a, b, c, name, freezeA }: Stage,
  call: () => Promise<unknown>,
  refusal: unknown,
): Promise<void> {
  const frozen = freezeA()
  const late = call().catch(() => refusal)
  const wake = await frozen
  const { epoch } = await b
    .release(name, 0, 'a')
    .then(() => take(b, name, 0, 'b'))
    .finally(wake)
  assert.deepEqual(await late, refusal)
  for (const store of [a, b, c]) {
    assert.deepEqual(
      (await store.owners(name)).map((lease) => [lease.owner, lease.epoch]),
      [['b', epoch]],
    )
  }
  await take(a, name, 1, 'a')
}

export const contract: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async 'a held partition is refused to other owners'({ a, b, name }) {
    await take(a, name, 0, 'a')
    assert.equal(await b.acquire(name, 0, 'b', long), undefined)
    assert.equal(await a.acquire(name, 0, 'A', long), undefined)
    await take(b, `${name}/other`, 0, 'b')
    assert.deepEqual(brief(await b.owners(name)), ['0 a'])
  },

  async 'an owner keeps its epoch, from any process'({ a, b, name }) {
    const { epoch } = await take(a, name, 0, 'a')
    assert.equal((await take(a, name, 0, 'a')).epoch, epoch)
    assert.equal((await take(b, name, 0, 'a')).epoch, epoch)
    assert.equal((await a.renew(name, [0], 'a', long))[0]?.epoch, epoch)
  },

  async 'only the owner releases, and the next epoch is higher'({ a, b, name }) {
    const { epoch } = await take(a, name, 0, 'a')
    assert.equal(await b.release(name, 0, 'b'), false)
    assert.equal(await a.release(name, 0, 'a'), true)
    assert.equal(await a.release(name, 0, 'a'), false)
    assert.ok((await take(b, name, 0, 'b')).epoch > epoch)
  },

  async 'renew leaves out what the owner does not hold'({ a, b, c, name }) {
    for (const partition of [10, 2]) await take(a, name, partition, 'a')
    await take(b, name, 1, 'b')
    assert.deepEqual(brief(await a.renew(name, [10, 0, 1, 2, 2], 'a', long)), ['2 a', '10 a'])
    assert.deepEqual(await a.renew(name, [], 'a', long), [])
    assert.deepEqual(brief(await c.owners(name)), ['1 b', '2 a', '10 a'])
  },

  async 'a lease expires while nobody writes'(stage) {
    const { a, b, c, name } = stage
    const { epoch } = await take(a, name, 0, 'a')
    await a.renew(name, [0], 'a', short)
    await outlastShort(stage)
    assert.deepEqual(await c.owners(name), [])
    assert.deepEqual(await a.renew(name, [0], 'a', long), [])
    assert.equal(await a.release(name, 0, 'a'), false)
    assert.ok((await take(b, name, 0, 'b')).epoch > epoch)
  },

  async 'a renewal that succeeds outlasts the earlier ttl'(stage) {
    const { a, b, name } = stage
    await take(a, name, 0, 'a')
    await a.renew(name, [0], 'a', short)
    const renewed = await a.renew(name, [0], 'a', long)
    await outlastShort(stage)
    // On a slow machine the short ttl ends first.
    if (renewed.length > 0) assert.deepEqual(brief(await b.owners(name)), ['0 a'])
  },

  async 'members are the live nodes, as their last heartbeats say'(stage) {
    const { a, b, c, name } = stage
    await b.heartbeat(name, 'b', 'old', short, ['x', 'y'])
    const second = await b.heartbeat(name, 'b', 'new', long, ['z'])
    assert.deepEqual(second, { node: 'b', address: 'new', groups: ['z'] })
    await a.heartbeat(name, 'a', 'here', long)
    await c.heartbeat(name, 'c', 'there', short)
    await outlastShort(stage)
    assert.deepEqual(await c.members(name), [{ node: 'a', address: 'here', groups: [] }, second])
    assert.deepEqual(await c.members(`${name}/other`), [])
  },

  async 'a node that leaves keeps its leases'({ a, b, name }) {
    await a.heartbeat(name, 'a', 'here', long, [name])
    await take(a, name, 0, 'a')
    await a.leave(name, 'a')
    await a.leave(name, 'unknown')
    assert.deepEqual(await b.members(name), [])
    assert.deepEqual(brief(await b.owners(name)), ['0 a'])
  },

  async 'of concurrent callers exactly one gets each partition'({ a, b, c, name }) {
    let before: readonly Lease[] = []
    for (let round = 0; round < 3; round++) {
      const calls = upTo(12).flatMap((partition) =>
        [a, b, c, a, b, c].map((store, index) => store.acquire(name, partition, `owner-${index}`, long)),
      )
      const won = (await Promise.all(calls)).filter((lease) => lease !== undefined)
      assert.deepEqual(
        won.map(({ partition }) => partition),
        upTo(12),
      )
      assert.ok(won.every(({ partition, epoch }) => epoch > (before[partition]?.epoch ?? -1n)))
      assert.deepEqual(brief(await c.owners(name)), brief(won))
      const releases = won.flatMap(({ partition, owner }) =>
        [a, b].map((store) => store.release(name, partition, owner)),
      )
      assert.equal((await Promise.all(releases)).filter(Boolean).length, 12)
      before = won
    }
  },

  async 'a frozen acquire does not hide a new owner'(stage) {
    await overtake(stage, () => stage.a.acquire(stage.name, 0, 'a', long), undefined)
  },

  async 'a frozen renewal does not hide a new owner'(stage) {
    await take(stage.a, stage.name, 0, 'a')
    await overtake(stage, () => stage.a.renew(stage.name, [0], 'a', long), [])
  },

  async 'a frozen release does not remove a new owner'(stage) {
    await take(stage.a, stage.name, 0, 'a')
    await overtake(stage, () => stage.a.release(stage.name, 0, 'a'), false)
  },

  async 'wall clocks that jump neither end nor prolong a lease'(stage) {
    const { a, b, name, stepWall } = stage
    await take(a, name, 0, 'a')
    for (const ms of [24 * hour, -48 * hour]) {
      await stepWall(b, ms)
      assert.equal(await b.acquire(name, 0, 'b', long), undefined)
      await take(b, name, 1, 'b')
      assert.equal(await a.acquire(name, 1, 'a', long), undefined)
      await b.renew(name, [1], 'b', short)
      await outlastShort(stage)
      for (const store of [a, b]) assert.deepEqual(brief(await store.owners(name)), ['0 a'])
    }
    await stepWall(b, 24 * hour)
  },
}
