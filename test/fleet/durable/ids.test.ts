/** An update runs once for an id, on any later owner, for `idMs`. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Runtime } from '../../../src/base/runtime.js'
import { type LoadedIds, type RememberedId, RememberedIds } from '../../../src/fleet/durable/turns/remembered-ids.js'
import { decodeIdsRecord, decodeStateHeader, type StoredId } from '../../../src/format/fleet/state.js'
import { clock, cluster, failure, useCluster, withOrders } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { balanceOf, debit, joined, outcomes, partitionOf, stateTopic, stored, wallet } from './wallets.js'

useCluster(withOrders)

const never = (): never => {
  throw new Error('it ran again')
}
const uuid = (number: number): string => String(number).padStart(36, '0')

test('a repeat gives the first answer: at once, later, and on a later owner after compaction', async () => {
  const a = await joined('a')
  const acme = await wallet(a)
  expect(await outcomes([acme.update(debit(1), { id: uuid(0) }), acme.update(never, { id: uuid(0) })])).toEqual([
    99, 99,
  ])
  for (let number = 1; number < 50; number++) await clock.settle(acme.update(debit(1), { id: uuid(number) }))
  await clock.settle(acme.update(() => undefined, { id: 'nothing' }))
  await clock.settle(a.client.close())
  cluster.clean(stateTopic, partitionOf('acme'))
  const later = await wallet(await joined('b'))
  const ids = Array.from({ length: 50 }, (_, number) => number)
  expect(await outcomes(ids.map((number) => later.update(never, { id: uuid(number) })))).toEqual(ids.map((n) => 99 - n))
  expect(await outcomes([later.update(never, { id: 'nothing' })])).toEqual([undefined])
})

test('a throw is not remembered, and neither is an update whose answer is no JSON', async () => {
  const acme = await wallet(await joined('a'))
  const dated = (state: { balance: number }): unknown => ({ at: new Date(--state.balance) })
  expect(await failure(acme.update(dated, { id: 'x' }))).toMatchObject({ code: 'SCHEMA', path: 'answer.at' })
  const calls = [acme.update(debit(200), { id: 'x' }), acme.update(debit(2), { id: 'x' })]
  expect(await outcomes(calls)).toEqual(['Not enough money', 98])
})

test.each([-3_600_000, 3_600_000])(
  'ids last for `idMs` on an owner whose clock is off by %i ms',
  async (wallOffsetMs) => {
    const a = await joined('a', { idMs: 60_000 })
    await clock.settle((await wallet(a)).update(debit(1), { id: 'x' }))
    await clock.settle(a.client.close())
    await clock.advance(40_000)
    const runtime: Runtime = new SimulatedProcess('b', clock, { seed: 1, wallOffsetMs })
    const later = await wallet(await joined('b', { idMs: 60_000, client: { runtime } }))
    expect(await outcomes([later.update(debit(1), { id: 'x' })])).toEqual([99])
    await clock.advance(21_000)
    expect(await outcomes([later.update(debit(1), { id: 'x' })])).toEqual([98])
  },
)

test('above `maxIds` a new id is refused, and none is forgotten early', async () => {
  const acme = await wallet(await joined('a', { maxIds: 3, idMs: 10_000 }))
  const calls = ['a', 'b', 'c', 'd', 'a'].map((id) => acme.update(debit(1), { id }))
  expect(await outcomes([...calls, acme.update(debit(1))])).toEqual([99, 98, 97, 'TRANSPORT', 99, 96])
  await expect(calls[3]).rejects.toThrow(/'acme' of 'wallets'.*3 ids.*raise the option maxIds/)
  await clock.advance(10_001)
  expect(await outcomes([acme.update(debit(1), { id: 'd' })])).toEqual([95])
})

test('a write costs what is new, and old id records are deleted, also by a later owner', async () => {
  const a = await joined('a', { idMs: 60_000 })
  const acme = await wallet(a)
  for (let number = 0; number < 300; number++) await clock.settle(acme.update(() => number, { id: uuid(number) }))
  expect((await stored()).size).toBeGreaterThan(20)
  const sizes = cluster
    .batches(stateTopic, partitionOf('acme'))
    .flatMap(({ records }) =>
      records.map(({ value, headers }) =>
        headers.reduce((sum, [, one]) => sum + (one?.length ?? 0), value?.length ?? 0),
      ),
    )
  expect(Math.max(...sizes)).toBeLessThan(700)
  await clock.settle(a.client.close())
  await clock.advance(61_000)
  const later = await wallet(await joined('b', { idMs: 60_000 }))
  await clock.settle(later.update(debit(1)))
  expect([...(await stored()).keys()]).toEqual(['acme'])
  expect(await balanceOf(later)).toBe(99)
})

test('ids that are read back from their records are those of a plain list, whichever writes fail', () => {
  const idMs = 100
  const step = fc.record({
    ids: fc.uniqueArray(fc.nat(40), { maxLength: 6 }),
    size: fc.constantFrom(0, 20, 300, 70_000),
    afterMs: fc.nat(60),
    fate: fc.constantFrom('committed', 'committed', 'aborted', 'committed, then loaded'),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const model = new Map<string, RememberedId>()
      const topic = new Map<number | 'header', { readonly text: string; readonly at: number }>()
      let ids = new RememberedIds(loadedFrom(topic), idMs)
      let now = 0
      for (const { ids: numbers, size, afterMs, fate } of steps) {
        now += afterMs
        const added = numbers
          .map((number) => ({ id: `"${number}`, answer: size === 0 ? undefined : `"${'x'.repeat(size)}"`, at: now }))
          .filter(({ id }) => ids.find(id, now) === undefined)
        const { header, records, committed } = ids.write(added, { now, oldestCall: now, clocks: undefined })
        if (fate === 'aborted') continue
        for (const [key, text] of [...records, ['header', header ?? null] as const]) {
          if (text === null) topic.delete(key)
          else topic.set(key, { text, at: now })
        }
        committed(now)
        for (const one of added) model.set(one.id, one)
        if (fate !== 'committed') ids = new RememberedIds(loadedFrom(topic), idMs)
        for (const [id, one] of model) expect(ids.find(id, now)).toEqual(now - one.at > idMs ? undefined : one)
        expect(topic.size - Number(topic.has('header'))).toBe(loadedFrom(topic).records.length)
      }
    }),
  )
})

function loadedFrom(topic: ReadonlyMap<number | 'header', { readonly text: string; readonly at: number }>): LoadedIds {
  const { text = '{"version":0,"first":0,"next":0,"ids":[]}', at = 0 } = topic.get('header') ?? {}
  const dated = (ids: readonly StoredId[], writtenAt: number): RememberedId[] =>
    ids.map(({ id, answer, ageMs }) => ({ id, answer, at: writtenAt - ageMs }))
  const { first, next, ids } = decodeStateHeader(Buffer.from(text))
  const records = Array.from({ length: next - first }, (_, index) => topic.get(first + index)).map((record) =>
    dated(decodeIdsRecord(Buffer.from(record?.text ?? '')).ids, record?.at ?? 0),
  )
  return { first, next, records, newest: dated(ids, at) }
}
