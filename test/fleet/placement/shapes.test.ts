/** Where entities and partitions go while members differ in the shape of their durable state. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { membersTable } from '../../../src/cli/output/fleet-text.js'
import type { FleetOptions } from '../../../src/fleet/index.js'
import { rowWriter } from '../../../src/fleet/log/rows.js'
import { RecentPlacements } from '../../../src/fleet/placement/recent-placements.js'
import { motives, surveyOf } from '../../../src/fleet/placement/survey.js'
import { destinationOf } from '../../../src/fleet/routing/destination.js'
import { noTrail } from '../../../src/fleet/routing/trail.js'
import { type EntityName, parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { fleetPartitions } from '../../../src/format/fleet/topic.js'
import { parseMemberId } from '../../../src/format/names.js'
import { keyPartition } from '../../../src/format/partition.js'
import { isCoordinationError } from '../../../src/index.js'
import { rounds } from '../../support/form.js'
import { clock, cluster, failure, freshCluster, pause, useCluster, withDelays } from '../../support/memory.js'
import { joined, type Pod, type Wallet } from '../durable/wallets.js'
import { carryOut, membersOf } from '../operate/operator.js'
import { add, nameIn, owners, partitions } from '../partitions/pods.js'
import { viewOf } from './loaded-view.js'

useCluster(withDelays)

type Options = Partial<FleetOptions<undefined, Wallet>>
type Member = Pod & { readonly id: string; readonly shape: number; crash(): void }

const leaseMs = 6_000
const byPartition: Options = { placement: 'partition' }
const entities = Array.from({ length: partitions }, (_, partition) => nameIn(partition))

async function start(id: string, shape: number, fleet: Options = {}, hasDown = false): Promise<Member> {
  const link = cluster.link()
  const copy = (state: Wallet) => ({ ...state })
  const migrations = Array.from({ length: shape }, () => (hasDown ? { up: copy, down: copy } : copy))
  const pod = await joined(id, { partitions, migrations, fleet, client: { kafka: link, leaseMs } })
  return { ...pod, id, shape, crash: () => link.cut() }
}

const ownerOf = async ({ fleet }: Pod, entity: string) => (await clock.settle(fleet.describe(entity))).owner

describe('a deploy to a newer shape', () => {
  const actions = ['add', 'stop', 'crash', 'drain', 'restart', 'crash and restart', 'replace new', 'wait'] as const
  const deploys = fc.record({
    hasVersions: fc.boolean(),
    oldShape: fc.nat(1),
    steps: fc.array(fc.tuple(fc.constantFrom(...actions), fc.nat(5), fc.nat(1_500)), { minLength: 4, maxLength: 7 }),
  })

  const placements = ['partition', 'load', 'count', 'here'] as const

  test.each(placements)('by %s fails no caller, and its rollback ends', { timeout: 600_000 }, async (placement) => {
    const property = fc.asyncProperty(deploys, async ({ hasVersions, oldShape, steps }) => {
      freshCluster(withDelays)
      const running = new Map<string, Member>()
      let made = 0
      const launch = async (shape: number, id = `pod-${made++}`): Promise<void> => {
        const version = hasVersions ? `v${shape}` : undefined
        running.set(id, await start(id, shape, { placement, version, idleMs: 700 }))
      }
      const stop = async (member: Member, crashes = false): Promise<void> => {
        if (crashes) member.crash()
        else await clock.settle(member.client.close())
        running.delete(member.id)
      }
      const ofShape = (shape: number) => [...running.values()].filter((member) => member.shape === shape)

      let isCalling = true
      const refusals: unknown[] = []
      /** Asks one member after another, as a load balancer would. Resolves with the number of its credits. */
      const call = async (entity: string, gapMs: number): Promise<number> => {
        let credits = 0
        for (let turn = 0; isCalling; turn++) {
          const member = [...running.values()][turn % running.size] as Member
          const outcome = await add(member, entity, 1, `credit ${credits}`).catch((error: unknown) => error)
          if (typeof outcome === 'number') expect(outcome).toBe(100 + ++credits)
          else if (isCoordinationError(outcome, 'SCHEMA')) refusals.push(outcome)
          await pause(typeof outcome === 'number' ? gapMs : 50)
        }
        return credits
      }

      for (let count = 0; count < 3; count++) await launch(oldShape)
      // The entities of the slower callers go idle between two calls.
      const callers = Promise.all(entities.map((entity, index) => call(entity, 300 * (index + 1))))
      await clock.advance(1_000)
      await launch(oldShape + 1)
      for (const [action, pick, gapMs] of steps) {
        await clock.advance(gapMs)
        const old = ofShape(oldShape)[pick % ofShape(oldShape).length]
        const [young] = ofShape(oldShape + 1)
        if (action === 'add' || action === 'replace new') await launch(oldShape + 1)
        if (action === 'replace new' && young !== undefined) await stop(young, pick % 2 === 0)
        if (old === undefined || action === 'add' || action === 'replace new' || action === 'wait') continue
        if (action === 'drain') await carryOut(old.fleet.drain(old.id, { keepServing: false }))
        else await stop(old, action.startsWith('crash'))
        if (action.endsWith('restart')) await launch(oldShape, old.id)
      }
      await clock.advance(2 * leaseMs)
      for (const old of ofShape(oldShape)) await stop(old)
      await clock.advance(3_000)
      isCalling = false
      expect(Math.min(...(await clock.settle(callers)))).toBeGreaterThan(0)
      expect(refusals).toEqual([])

      await launch(oldShape, 'rolled-back')
      for (const young of ofShape(oldShape + 1)) await stop(young)
      const last = running.get('rolled-back') as Member
      for (const entity of entities) {
        expect(await failure(add(last, entity, 1))).toMatchObject({ code: 'SCHEMA' })
        expect(await clock.settle(add(last, `new ${entity}`, 1))).toBe(101)
      }
    })
    await fc.assert(property, { seed: 61, numRuns: rounds(4, 60), endOnFailure: true })
  })
})

describe.each([0, 1])('a member with down and one of shape %d', (shape) => {
  test.each([true, false])('share the partitions (down joins first: %s)', async (isFirst) => {
    const first = await start('first', isFirst ? 1 : shape, byPartition, isFirst)
    await start('second', isFirst ? shape : 1, byPartition, !isFirst)
    await clock.advance(5_000)
    expect((await owners(first)).toSorted()).toEqual(['first', 'first', 'second', 'second'])
  })

  test.each<Options>([byPartition, { placement: 'here' }])(
    'move an entity both ways, by $placement',
    async (options) => {
      const down = await start('down', 1, options, true)
      await clock.settle(add(down, 'acme', 1))
      const other = await start('other', shape, options)
      for (const [index, member] of [other, down].entries()) {
        await clock.advance(5_000)
        await carryOut(down.fleet.move('acme', { to: member.id }), 3_000)
        expect(await clock.settle(add(member, 'acme', 1))).toBe(102 + index)
      }
    },
  )
})

describe('partitions', () => {
  test('stay with the newer shape when an older member joins, and go to it when the newer one drains', async () => {
    const young = await start('young', 1, byPartition)
    await start('old', 0, byPartition)
    await clock.advance(40_000)
    expect(new Set(await owners(young))).toEqual(new Set(['young']))
    await carryOut(young.fleet.drain('young', { keepServing: true }), 3_000)
    expect(new Set(await owners(young))).toEqual(new Set(['old']))
  })

  test('of a leaving member are divided among those of the newest shape', async () => {
    const first = await start('first', 2, { ...byPartition, version: 'a' })
    for (const [id, shape] of Object.entries({ x: 2, y: 2, middle: 1, old: 0 })) {
      await start(id, shape, { ...byPartition, version: `v${shape}` })
    }
    await carryOut(first.fleet.leave())
    expect((await owners(first)).toSorted()).toEqual(['x', 'x', 'y', 'y'])
  })

  test('are the only shards that follow shapes', async () => {
    const members = [await start('young', 1, byPartition), await start('old', 0, byPartition)]
    for (const { fleet } of members) void fleet.lead('feeds', 2, async () => {})
    await clock.advance(5_000)
    expect(await membersOf(members[0]?.fleet as Member['fleet'])).toMatchObject([{ owned: 1 }, { owned: 5 }])
  })
})

describe.each<Options>([byPartition, { placement: 'here' }])("an operator's move, by $placement,", (options) => {
  test('is refused if only an older shape could take it', async () => {
    const young = await start('young', 2, options)
    await start('old', 1, options)
    await clock.settle(add(young, 'acme', 1))
    expect(await failure(young.fleet.move('acme', { to: 'old' }))).toMatchObject({
      code: 'CONFIG',
      option: 'to',
      message: expect.stringMatching(/'old' has state version 1, .*name a member with state version 2/),
    })
    expect(await failure(young.fleet.move('acme'))).toMatchObject({
      message: expect.stringContaining('No other member with state version 2'),
    })
    await carryOut(young.fleet.move('acme', { force: true }), 8_000)
    expect(await ownerOf(young, 'acme')).not.toBe('old')
    expect(await clock.settle(add(young, 'acme', 1))).toBe(102)
    await start('other', 2, { ...options, version: 'keeps the fair share from moving anything' })
    await carryOut(young.fleet.move('acme'), 3_000)
    expect(await ownerOf(young, 'acme')).toBe('other')
  })

  test('is not followed to an older shape by the owner, if the operator knows no shapes', async () => {
    const young = await start('young', 1, options)
    await start('old', 0, options)
    await clock.settle(add(young, 'acme', 1))
    const { term, partition } = await clock.settle(young.fleet.describe('acme'))
    const entity = (partition === undefined ? 'acme' : `/@state/${partition}`) as EntityName
    const row = { subject: term, to: parseMemberId('old') }
    const record = rowWriter(parseFleetName('wallets'), clock).request({ kind: 'move', entity }, row)
    cluster.append('__coordination_fleet', keyPartition(Buffer.from('wallets'), fleetPartitions), { records: [record] })
    // An entity would move at once, and a partition after 30 s at the latest.
    for (const ms of [2_000, 30_000]) {
      await clock.advance(ms)
      expect(await ownerOf(young, 'acme')).not.toBe('old')
    }
  })
})

describe('beside a member of shape 0', () => {
  test('an idle entity is released, and its next caller is sent to the newer shape', async () => {
    const [old, young] = [await start('old', 0), await start('young', 1, { idleMs: 100 })]
    await clock.settle(add(young, 'acme', 1))
    await clock.advance(1_000)
    expect(await ownerOf(young, 'acme')).toBeUndefined()
    expect(await failure(old.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'young' })
  })

  test('a leaving member releases its idle entities, and they start at the newer shape', async () => {
    const old = await start('old', 0)
    const [young, other] = [await start('young', 1), await start('other', 1)]
    await clock.settle(add(young, 'acme', 1))
    await carryOut(young.fleet.leave())
    expect(await ownerOf(other, 'acme')).toBeUndefined()
    expect(await failure(old.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'other' })
  })
})

test('a full member does not pass a new entity to an older shape', async () => {
  await start('old', 0)
  const young = await start('young', 1, { maxHandles: 1 })
  await clock.settle(young.fleet.open('first'))
  expect(await failure(young.fleet.open('second'))).toMatchObject({ code: 'NOT_OWNER', reason: 'full' })
})

test('a router prefers a saturated member of the newest shape, and passes nothing down from its own shape', () => {
  const view = viewOf({ young: { shape: 1, isSaturated: true, load: 0.9 }, old: {} })
  const route = (self: string, tried: readonly string[]) =>
    destinationOf(view, parseEntityName(view.fleet, 'acme'), {
      ...{ self: parseMemberId(self), tried: tried.map(parseMemberId), servesLocally: true, wallNow: 0 },
      ...{ policy: 'here', placements: new RecentPlacements(), isExpired: () => false },
      trail: noTrail,
    })
  expect(route('old', [])).toMatchObject({ member: 'young' })
  expect(route('young', ['young'])).toMatchObject({ kind: 'unserved' })
})

test('balancing moves entities only to the newest shape, and takes two shapes for a deploy', () => {
  const view = viewOf({ busy: { shape: 1, load: 1, owns: 9_000, bytes: 2 ** 30 }, young: { shape: 1 }, old: {} })
  const { sides, isSettled } = surveyOf(view, 60_000, () => false)
  expect(motives.map((motive) => sides[motive].targets.map(({ member }) => member))).toEqual(
    motives.map(() => ['young']),
  )
  expect(isSettled).toBe(false)
})

test('the listings show a shape above 0 beside the version', async () => {
  const { fleet } = await start('a', 0, { version: 'v1' })
  await start('b', 1, { version: 'v2' })
  await start('c', 2)
  const members = await membersOf(fleet)
  expect(members[0]).not.toHaveProperty('shape')
  expect(members).toMatchObject([{}, { shape: 1 }, { shape: 2 }])
  expect(membersTable(members)).toMatch(/\na .* v1 .*\nb .* v2, state version 1 .*\nc .* state version 2 /)
})
