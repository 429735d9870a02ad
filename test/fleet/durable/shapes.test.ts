/** `durable.migrations`. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { StateCodec } from '../../../src/fleet/index.js'
import { stateHeader } from '../../../src/format/fleet/state.js'
import { clock, cluster, freshCluster, useCluster, withOrders } from '../../support/memory.js'
import { notesAfter, receiving } from '../messages/inboxes.js'
import { add } from '../partitions/pods.js'
import { joined, outcomes, type Pod, pod, stateTopic, stored, type Wallet, wallet } from './wallets.js'

/** Each multiplies the balance, so one that is skipped or repeated shows. */
const migrations = [2, 3, 5].map((factor) => (state: Wallet) => ({ balance: state.balance * factor }))
const laterCodec: StateCodec<Wallet> = { encode: JSON.stringify, decode: async (bytes) => JSON.parse(String(bytes)) }

async function listed({ fleet }: Pod): Promise<unknown> {
  for await (const { state } of fleet.stored()) return state.balance
  return undefined
}

test('in any order of deploys each migration takes effect once, and only a change stores a newer shape', async () => {
  const deploy = fc.record({
    shape: fc.integer({ min: 0, max: 3 }),
    action: fc.constantFrom('read', 'read with an id', 'add', 'set to the stored number'),
  })
  const setup = fc.record({ codec: fc.constantFrom(undefined, laterCodec), cacheBytes: fc.constantFrom(0, 1e6) })
  await fc.assert(
    fc.asyncProperty(fc.array(deploy, { maxLength: 6 }), setup, async (deploys, options) => {
      freshCluster(withOrders)
      let model = { shape: 0, balance: 101 }
      const first = await joined('first', options)
      await clock.settle(add(first, 'acme', 1).then(() => first.client.close()))
      for (const [index, { shape, action }] of deploys.entries()) {
        const member = await joined(`pod-${index}`, { ...options, migrations: migrations.slice(0, shape) })
        const seen = migrations.slice(model.shape, shape).reduce((state, step) => step(state), model as Wallet).balance
        const after = action === 'add' ? seen + 1 : action === 'set to the stored number' ? model.balance : seen
        const entity = await wallet(member)
        const listing = await outcomes([listed(member)])
        const change = (state: Wallet): number => {
          const before = state.balance
          state.balance = after
          return before
        }
        const result = await outcomes([entity.update(change, action === 'read with an id' ? { id: `${index}` } : {})])
        expect([...listing, ...result]).toEqual(Array(2).fill(shape < model.shape ? 'SCHEMA' : seen))
        if (shape >= model.shape && after !== seen) model = { shape, balance: after }
        await clock.settle(entity.close().then(() => member.client.close()))
        const header = cluster.committed(stateTopic).findLast(({ key }) => String(key) === 'acme')?.headers[stateHeader]
        const storedShape = header === undefined ? 0 : (JSON.parse(String(header)).shape ?? 0)
        expect({ shape: storedShape, ...JSON.parse((await stored()).get('acme') ?? '') }).toEqual(model)
      }
    }),
    { numRuns: 40 },
  )
}, 120_000)

test.each([
  ['shared', undefined, <T>(list: T) => list],
  ['frozen', undefined, Object.freeze],
  ['shared', laterCodec, <T>(list: T) => list],
])('a function gets its own copy of a %s object from a migration, with the codec %o', async (_, codec, prepare) => {
  freshCluster(withOrders)
  const first = await joined('first', { codec })
  await clock.settle(Promise.all([add(first, 'a', 1), add(first, 'b', 1)]).then(() => first.client.close()))
  const defaults = { tags: prepare([]) }
  const next = await joined('next', { codec, migrations: [(old: Wallet) => ({ ...defaults, ...old })] })
  for (const name of ['a', 'b']) {
    const entity = await clock.settle(next.fleet.open(name))
    await clock.settle(entity.update((state) => Reflect.get(state, 'tags').push(name)).then(() => entity.close()))
  }
  expect([(await stored()).get('b'), defaults]).toEqual(['{"tags":["b"],"balance":101}', { tags: [] }])
  await clock.settle(next.client.close())
})

describe('a state that a member cannot bring to its shape', () => {
  useCluster(withOrders)

  const broken = (): never => {
    throw new Error('No such field')
  }

  test.each([
    ['is newer', [], /'acme'.*has state version \(shape\) 1.*only version 0/],
    ['throws in a migration', [broken, broken], /'acme'.*from state version 1 to 2.*\[1\].*No such field/],
    ['gets nothing from a migration', [broken, () => undefined as never], /returned nothing/],
    ['gets no JSON from a migration', [broken, () => ({ balance: Number.NaN })], /version 1 to 2.*balance is NaN/],
    ['gets a promise from a migration', [broken, () => Promise.reject(new Error())], /must be synchronous/],
  ])('lets its timers wait if it %s', async (_, others, reason) => {
    const a = await receiving('a', { migrations: [broken] })
    const entity = await wallet(a)
    await clock.settle(entity.update((_, turn) => turn.setTimer('bill', 'bill', { afterMs: 5_000 })))
    await clock.settle(entity.close().then(() => a.client.close()))
    const b = await receiving('b', { migrations: others })
    expect([await notesAfter(10_000), b.fleet.health().problem]).toEqual([[], expect.stringMatching(reason)])
    expect(await outcomes([add(b, 'acme', 1), add(b, 'other', 1)])).toEqual(['SCHEMA', 101])
    await clock.settle(b.client.close())
    await receiving('c', { migrations: [broken] })
    expect(await notesAfter(1_000)).toEqual(['acme:bill'])
  })

  test('is named by health for a minute after a single update, and in one warning', async () => {
    const a = await receiving('a', { migrations: [broken] })
    await clock.settle(add(a, 'acme', 1).then(() => a.client.close()))
    const b = await receiving('b')
    expect(await outcomes([add(b, 'acme', 1), add(b, 'other', 1)])).toEqual(['SCHEMA', 101])
    const named = expect.stringMatching(/'acme'.*has state version \(shape\) 1.*only version 0/)
    expect([b.fleet.health().problem, b.warnings]).toEqual([named, [named]])
    await clock.advance(61_000)
    expect(b.fleet.health().problem).toBeUndefined()
  })

  test.each([0, 1, 2])('keeps its shape when a member of shape %d deletes its expired ids', async (shape) => {
    const options = { idMs: 5_000, fleet: { idleMs: 100 } }
    const a = await joined('a', { ...options, migrations: migrations.slice(0, 1) })
    const entity = await wallet(a)
    await clock.settle(entity.update(() => 'x'.repeat(600), { id: 'a' }))
    await clock.settle(entity.close().then(() => a.client.close()))
    const b = await joined('b', { ...options, migrations: migrations.slice(0, shape) })
    const again = await wallet(b)
    await outcomes([again.update(() => 0)])
    await clock.settle(again.close())
    await clock.advance(30_000)
    const header = cluster.committed(stateTopic).findLast(({ key }) => String(key) === 'acme')?.headers[stateHeader]
    expect([[...(await stored())], JSON.parse(String(header))]).toMatchObject([
      [['acme', '{"balance":100}']],
      { shape: 1 },
    ])
  })

  test.each([[broken], [[1]], [Array(1)], [[null]], [[{ down: broken }]], [[{ up: broken, dwon: broken }]]])(
    'is never met with the migrations %o, which are refused',
    (given) => {
      expect(() => pod('a', { migrations: given as never })).toThrow(
        /durable.migrations is .*, wanted a list of functions/,
      )
    },
  )
})
