/** Terms that end, and terms that go on although the member's token has changed. On the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { Ownership } from '../../../src/fleet/index.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, failure, pause, record, useCluster, values, withOrders } from '../../support/memory.js'
import { join, leaveInDoubt, open, use } from '../members.js'

useCluster(withOrders)

const state = { owner: 'one' }

test('the ownership of `start` sends until `finish` has settled, and not while the last row is written', async () => {
  let ownership: Ownership | undefined
  const send = async (value: string): Promise<void> => void (await ownership?.send(record(value)))
  const one = await join('one', {
    start: (entity) => {
      ownership = entity
      return state
    },
    finish: () => send('flushed'),
    idleMs: 10,
  })
  await (await open(one)).close()
  const release = cluster.rule({ api: 'Produce', skip: 1 }, { do: 'delay', ms: 100 })
  expect(await failure(release.hit().then(() => send('late')))).toMatchObject({ code: 'CLOSED' })
  await clock.advance(200)
  expect(values()).toEqual(['flushed'])
})

test('an exclusive opener ends the handle of the one before, and the term goes on', async () => {
  const one = await join('one')
  const first = await clock.settle(one.fleet.open('acme', { exclusive: true }))
  const second = await clock.settle(one.fleet.open('acme', { exclusive: true }))
  expect(await failure(first.send(record('first')))).toMatchObject({ code: 'CLOSED' })
  await clock.settle(second.send(record('second')))
  expect(one.finishes).toEqual([])
})

test('a caller gets the entity whose claim an earlier caller has just taken back', async () => {
  const one = await join('one')
  const slow = cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 100 })
  const timeout = new AbortController()
  const first = one.fleet.open('acme', { signal: timeout.signal })
  await clock.settle(slow.hit())
  timeout.abort(new Error('gone'))
  expect(String(await failure(first))).toBe('Error: gone')
  await open(one)
  expect(one.starts).toHaveLength(1)
})

test.each([
  ['throws', () => Promise.reject(new Error('no such tenant'))],
  ['returns too long a note', () => 'x'.repeat(513)],
  ['returns no text', () => JSON.parse('7')],
])('an entity whose `finish` %s is served by nobody until it is forgotten', async (_what, finish) => {
  const one = await join('one', { finish, idleMs: 0 })
  await (await open(one)).close()
  await clock.advance(10)
  const from = clock.monotonicNow()
  const error = await failure(one.fleet.open('acme'))
  expect(error).toMatchObject({ code: 'NOT_OWNER', reason: 'moving' })
  expect(error).not.toHaveProperty('address')
  expect(clock.monotonicNow() - from).toBeCloseTo(2_000, -1)
  await clock.settle(one.fleet.forget('acme'))
  await open(one)
  expect(one.starts.map(({ last }) => last)).toEqual([undefined, undefined])
})

test.each([3_600_000, -3_600_000])('a wall clock that steps by %d ms moves nothing', async (ms) => {
  const one = await join('one')
  const handle = await open(one)
  await (await open(one, 'idle')).close()
  const two = await join('two')
  clock.stepWall(ms)
  await clock.advance(29_000)
  expect(one.finishes).toEqual([])
  await clock.advance(2_000)
  expect(one.finishes).toEqual(['idle'])
  await clock.settle(handle.send(record('goes on')))
  expect(await failure(two.fleet.open('acme'))).toMatchObject({ owner: 'one', reason: 'served' })
})

describe('after its lease expired, a member', () => {
  test('reports no negative age if its clock was set back', async () => {
    const link = cluster.link()
    const one = await join('one', {}, link)
    await use(one, 1)
    link.cut()
    await clock.advance(31_000)
    clock.stepWall(-600_000)
    link.heal()
    await clock.advanceUntil(() => one.fleet.health().isReady, 30_000)
    expect(one.warnings).toContainEqual(expect.stringContaining('owned for 0 s'))
  })

  test('starts an entity in the same term at the next `open`, and releases the others in time', async () => {
    const link = cluster.link()
    const one = await join('one', {}, link)
    const [lost] = await use(one, 2)
    link.cut()
    await clock.advance(31_000)
    expect(lost?.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
    expect(one.fleet.health()).toMatchObject({ isHealthy: false, problem: expect.stringContaining('lease') })
    expect(await failure(one.fleet.open('t0'))).toMatchObject({ code: 'NOT_OWNER', reason: 'expired' })
    link.heal()
    await clock.advanceUntil(() => one.fleet.health().isReady, 30_000)
    expect((await open(one, 't0')).term).toBe(lost?.term)
    const last = { memberId: 'one', isClean: false }
    expect(one.starts.slice(2)).toEqual([{ name: 't0', last }])
    expect(one.warnings).toContainEqual(expect.stringMatching(/does not serve: 2, such as 't0', owned for 3\d s/))
    await clock.advance(31_000)
    const two = await join('two')
    await open(two, 't1')
    expect(two.starts).toEqual([{ name: 't1', last }])
    expect(one.finishes).toEqual([])
  })

  test.each(['start', 'finish'])(
    'writes nothing for a `%s` that was still running, and names the new owner',
    async (hook) => {
      const link = cluster.link()
      let late: Promise<unknown> = Promise.resolve()
      const slow = async (entity: Ownership): Promise<never> => {
        late = pause(60_000).then(() => entity.send(record('late')))
        throw await late
      }
      const one = await join('one', { [hook]: slow, idleMs: 0 }, link)
      one.fleet
        .open('acme')
        .then((handle) => handle.close())
        .catch(() => undefined)
      await clock.advance(100)
      const two = await join('two')
      link.cut()
      await clock.advance(35_000)
      await open(two)
      link.heal()
      await clock.advanceUntil(() => one.fleet.health().isReady, 20_000)
      expect(await failure(one.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
      expect(await failure(late)).toMatchObject({ code: 'LEASE_EXPIRED' })
    },
  )
})

describe('a commit that gets no response', () => {
  const at = (offset: string) => ({
    offsets: { consumerGroupId: 'billing', topics: [{ topic: 'orders', partitions: [{ partition: 0, offset }] }] },
  })
  const committed = () => cluster.committedOffsets('billing').map(({ offset }) => String(offset))

  test.each(['drop', 'dropAnswer'] as const)('(%s) of offsets alone is repeated', async (fault) => {
    const handle = await open(await join('one'))
    leaveInDoubt(fault, 'one')
    await clock.settle(handle.send([], at('5')))
    await clock.advance(10)
    expect(committed()).toEqual(['5'])
  })

  test('does not set offsets back behind those of a later call', async () => {
    const handle = await open(await join('one'))
    leaveInDoubt('dropAnswer', 'one')
    await clock.settle(Promise.all([handle.send([], at('5')), handle.send(record('nine'), at('9'))]))
    await clock.advance(10)
    expect(committed()).toEqual(['9'])
  })

  test('is repeated with the messages that the caller gave, under the new token', async () => {
    const handle = await open(await join('one'))
    leaveInDoubt('drop', 'one')
    const messages = [{ value: 'buffered', headers: { own: 'header' } }]
    const sent = handle.send({ topic: 'orders', messages })
    messages.length = 0
    await clock.settle(sent)
    await clock.settle(handle.send({ topic: 'orders', messages: [{ value: 'next', headers: { own: 'header' } }] }))
    await clock.advance(10)
    expect(values()).toEqual(['buffered', 'next'])
    const [repeated, next] = cluster.committed('orders')
    expect(repeated?.headers).toEqual(next?.headers)
  })

  test('keeps the term from ending until its records are committed', async () => {
    const one = await join('one')
    const handle = await clock.settle(one.fleet.open('acme', { exclusive: true }))
    leaveInDoubt('drop', 'one')
    const when = ({ request }: ArrivedRequest) => request.api === 'Fetch' && request.topics[0]?.topic === 'orders'
    cluster.rule({ when }, { do: 'delay', ms: 1_000 })
    const sent = handle.send(record('last'))
    await handle.close()
    await clock.advanceUntil(() => cluster.committed('__coordination_fleet').at(-1)?.value === null, 30_000)
    expect(values()).toEqual(['last'])
    await sent
  })

  test('fails no `open` that waits behind it', async () => {
    const one = await join('one')
    const handle = await open(one)
    leaveInDoubt('drop', 'one')
    const [, other] = await clock.settle(Promise.all([handle.send(record('first')), one.fleet.open('other')]))
    expect(other.name).toBe('other')
  })
})

test.each(['', '\uFEFFä\0🙂'])('the note %j reaches the next owner as it is', async (note) => {
  const one = await join('one', { finish: () => note })
  await (await clock.settle(one.fleet.open('acme', { exclusive: true }))).close()
  await open(one)
  expect(one.starts[1]?.last?.note).toBe(note)
})
