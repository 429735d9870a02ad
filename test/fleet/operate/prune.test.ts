/** What dead members and vacant entities leave in Kafka: it is listed, removed on request, and ages out. */
import { expect, test } from 'vitest'
import { Fleet, type FleetOptions, type LastTerm } from '../../../src/fleet/index.js'
import { decodeFleetKey } from '../../../src/format/fleet/key.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { silentLogger } from '../../support/logger.js'
import {
  clock,
  cluster,
  failure,
  newClient,
  pause,
  record,
  useCluster,
  values,
  watchedClient,
  withOrders,
} from '../../support/memory.js'
import { carryOut, operatorOf } from './operator.js'

useCluster(withOrders)

const leaseMs = 6_000
const minute = 60_000
const ignore = (): void => undefined

function clockAhead(aheadMs: () => number): typeof clock {
  return new Proxy(clock, {
    get: (_, name: keyof typeof clock) =>
      name === 'wallNow' ? () => clock.wallNow() + aheadMs() : Object(clock[name]).bind?.(clock),
  })
}

function processOf(memberId: string, options: Partial<FleetOptions<undefined>> = {}, runtime = clock) {
  const link = cluster.link()
  const client = newClient({ kafka: link, runtime, memberId, leaseMs, logger: silentLogger })
  const lasts = new Map<string, LastTerm | undefined>()
  const fleet = new Fleet({
    client,
    name: 'tenants',
    placement: 'here',
    start: ({ name }, last) => void lasts.set(name, last),
    finish: () => 'saved',
    ...options,
  })
  return { fleet, client, link, lasts }
}

async function join(memberId: string, names: readonly string[] = [], options: Partial<FleetOptions<undefined>> = {}) {
  const member = processOf(memberId, options)
  await clock.settle(member.fleet.join())
  const handles = await clock.settle(Promise.all(names.map((name) => member.fleet.open(name))))
  return { ...member, handles }
}

/** The keys that compaction would keep. */
function keysIn(topic: string): readonly Uint8Array[] {
  const newest = new Map(cluster.committed(topic).map((one) => [Buffer.from(one.key ?? []).toString('hex'), one]))
  return [...newest.values()].flatMap(({ key, value }) => (key === null || value === null ? [] : [key]))
}

const rowKinds = (): readonly string[] => keysIn('__coordination_fleet').map((key) => decodeFleetKey(key).kind)
const stateKeys = (text: string): number =>
  keysIn('__coordination_state').filter((key) => Buffer.from(key).includes(text)).length
const words = async (list: ReturnType<Fleet['leftovers']>): Promise<readonly string[]> =>
  (await clock.settle(list)).map(({ kind, name }) => `${kind} ${name}`).sort()
const isOf = (id: string) => (arrived: ArrivedRequest) => Object(arrived.request).transactionalId === id

/** Kills a process within `join`, at its `skip + 1`th request of that kind. */
async function killWithinJoin(memberId: string, api: 'InitProducerId' | 'EndTxn', skip = 0): Promise<void> {
  const { fleet, link } = processOf(memberId)
  const rule = cluster.rule({ api, skip, when: isOf(`tenants/${memberId}`) }, { do: 'drop' })
  fleet.join().catch(ignore)
  await clock.settle(rule.hit())
  link.cut()
}

test('removes the rows of 3,000 names whose owner was killed, and their terms still rise', async () => {
  const names = Array.from({ length: 3_000 }, (_, index) => `t${index}`)
  const dead = await join('dead', names)
  const live = await join('live', ['kept'])
  dead.link.cut()
  await clock.advance(3 * leaseMs)
  const operator = operatorOf()
  const expected = names.map((name) => `entity ${name}`).sort()
  expect(await words(operator.leftovers())).toEqual(expected)
  expect(await words(operator.prune())).toEqual(expected)
  await clock.advance(50)
  expect(rowKinds().toSorted()).toEqual(['entity', 'member'])
  expect(stateKeys('tenants//')).toBe(0)
  expect((await clock.settle(live.fleet.open('t2999'))).term).toBeGreaterThan(dead.handles[2_999]?.term ?? Number.NaN)
  expect((await clock.settle(live.fleet.open('kept'))).term).toBe(live.handles[0]?.term)
})

test('leaves nothing of a fleet whose members were all killed', async () => {
  const members = [await join('a', ['x']), await join('b', ['y'])]
  for (const { link } of members) link.cut()
  const operator = operatorOf()
  await carryOut(operator.move('x', { to: 'b' }))
  await carryOut(operator.setWeight('a', 2), 2 * leaseMs)
  expect(await words(operator.leftovers())).toEqual(['entity x', 'entity y', 'member a', 'member b'])
  expect(await words(operatorOf().prune())).toEqual(['entity x', 'entity y', 'member a', 'member b', 'request x'])
  await clock.advance(50)
  expect([rowKinds(), stateKeys('tenants/')]).toEqual([[], 0])
})

test('fences a member that it removes, so a write that was on its way is not committed', async () => {
  const zombie = await join('zombie', ['x'])
  const late = cluster.rule({ api: 'EndTxn', when: isOf('tenants/zombie') }, { do: 'delay', ms: 5 * leaseMs })
  zombie.handles[0]?.send(record('late')).catch(ignore)
  await clock.settle(late.hit())
  zombie.link.cut()
  await clock.advance(leaseMs)
  expect(await words(operatorOf().prune())).toEqual(['entity x', 'member zombie'])
  await clock.advance(6 * leaseMs)
  expect(values()).toEqual([])
})

test('removes a member although another process bumps the epoch during the first attempt', async () => {
  const dead = await join('a', ['x'])
  dead.link.cut()
  await clock.advance(leaseMs)
  const commit = cluster.rule({ api: 'EndTxn', when: isOf('tenants/a') }, { do: 'delay', ms: 1_000 })
  const pruning = operatorOf().prune()
  await clock.settle(commit.hit())
  // The epoch bump fences the open transaction, and is told to wait for its abort.
  await expect(clock.settle(cluster.mint('tenants/a'))).rejects.toThrow('51')
  expect(await words(pruning)).toEqual(['entity x', 'member a'])
})

test('spares a live member that looks dead because the clock of the operator is a day ahead', async () => {
  const live = await join('live', ['x'])
  const runtime = clockAhead(() => 86_400_000)
  const operator = new Fleet({ client: newClient({ runtime }), name: 'tenants' })
  expect(await words(operator.leftovers())).toEqual(['entity x', 'member live'])
  expect(await words(operator.prune())).toEqual([])
  expect((await clock.settle(live.fleet.open('x'))).term).toBe(live.handles[0]?.term)
})

test.each([
  ['InitProducerId', 0],
  ['EndTxn', 0],
  ['EndTxn', 1],
] as const)('removes the registration of a pod that was killed within join, at %s %i', async (api, skip) => {
  await join('live')
  await killWithinJoin('pod', api, skip)
  await clock.advance(2 * leaseMs)
  expect(await words(operatorOf().leftovers())).toEqual(['registration pod'])
  expect(await words(operatorOf().prune())).toEqual(['registration pod'])
  await clock.advance(50)
  expect(stateKeys('tenants/pod')).toBe(0)
})

test("leaves a user's role alone that begins with the fleet's name", async () => {
  await join('live')
  const { client, link } = processOf('pod')
  await clock.settle(client.acquire('tenants/report'))
  link.cut()
  await clock.advance(2 * leaseMs)
  expect(await words(operatorOf().prune())).toEqual([])
})

test.each([
  ['pod-2', ['pod-2']],
  ['pod-a', ['pod-a']],
  ['web', ['web']],
  ['0', []],
  ['pod-b', []],
  ['canary', ['web-canary']],
  ['pod-', ['pod-2', 'pod-20', 'pod-a', 'pod-ab', 'pod-bc']],
])('contains %j lifts the bars %j', async (contains, lifted) => {
  await join('live')
  const operator = operatorOf()
  for (const id of ['pod-2', 'pod-20', 'pod-a', 'pod-ab', 'pod-bc', 'web', 'web-canary'])
    await clock.settle(operator.drain(id, { forGood: true }))
  const bars = lifted.map((id) => `bar ${id}`)
  expect(await words(operator.leftovers({ contains }))).toEqual(bars)
  expect(await words(operator.prune({ bars: true, contains }))).toEqual(bars)
  if (contains !== 'web') expect(await words(operator.prune({ bars: true, contains }))).toEqual([])
})

test('contains cuts no number in the name of a note, and warns of what it leaves out', async () => {
  const old = await join('old', ['eu-trial-1', 'eu-trial-10'])
  for (const handle of old.handles) await handle.close()
  const { client, warnings } = watchedClient()
  const operator = new Fleet({ client, name: 'tenants' })
  await carryOut(operator.drain('old', { forGood: true, keepServing: false }), 3_000)
  expect(await words(operator.prune({ notes: true, contains: 'rial-1' }))).toEqual(['note eu-trial-1'])
  expect(warnings).toContainEqual(expect.stringContaining("left out: 1, such as 'eu-trial-10'"))
})

test('removes notes and bars only if they are named, and only those that match', async () => {
  const old = await join('old', ['trial-1', 'paying'])
  const operator = operatorOf()
  for (const handle of old.handles) await handle.close()
  await carryOut(operator.drain('old', { forGood: true, keepServing: false }), 3_000)
  await carryOut(operator.drain('typo', { forGood: true }))
  expect(await words(operator.leftovers())).toEqual(['bar old', 'bar typo', 'note paying', 'note trial-1'])
  expect(await words(operator.prune())).toEqual([])
  expect(await words(operator.prune({ notes: true, contains: 'trial-' }))).toEqual(['note trial-1'])
  expect(await words(operator.prune({ bars: true }))).toEqual(['bar old', 'bar typo'])
  const again = await join('old', ['trial-1', 'paying'])
  expect([...again.lasts.values()].map((last) => last?.note)).toEqual([undefined, 'saved'])
})

test.each(['tenants/live', 'tenants//'])('never hides a claim, whenever it comes and if %s is slow', async (slow) => {
  const live = await join('live', [], { idleMs: Number.POSITIVE_INFINITY })
  const names = Array.from({ length: 50 }, (_, index) => `t${index}.`)
  const dead = await join('dead', names)
  dead.link.cut()
  await clock.advance(3 * leaseMs)
  cluster.rule({ api: 'EndTxn', when: isOf(slow), times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 20 })
  const operator = operatorOf()
  const outcomes = new Set<number>()
  for (const [index, name] of names.entries()) {
    const opened = pause(3 * index).then(() => live.fleet.open(name))
    const pruned = pause(30).then(() => operator.prune({ contains: name }))
    const [handle, removed] = await clock.settle(Promise.all([opened, pruned]))
    await clock.advance(50)
    expect(await clock.settle(operator.describe(name))).toMatchObject({ owner: 'live', term: handle.term })
    outcomes.add(live.lasts.get(name) === undefined ? 1 : 0)
    expect(removed.some((one) => one.name === name)).toBe(live.lasts.get(name) === undefined)
  }
  expect(outcomes.size).toBe(2)
})

test('members age out rows and registrations, counted from the crash, and keep notes and bars', async () => {
  const forgetAfterMs = 2 * minute
  const dead = await join('dead', ['early', 'late', 'never'], { forgetAfterMs })
  const live = await join('live', ['noted'], { forgetAfterMs })
  await live.handles[0]?.close()
  await carryOut(live.fleet.drain('barred', { forGood: true }), 1.5 * forgetAfterMs)
  await killWithinJoin('pod', 'EndTxn', 1)
  dead.link.cut()
  await clock.advance(forgetAfterMs - 1)
  await clock.settle(live.fleet.open('early'))
  await clock.advance(forgetAfterMs)
  expect(await words(live.fleet.leftovers())).toEqual(['bar barred', 'note noted'])
  await clock.settle(live.fleet.open('late'))
  expect([live.lasts.get('early'), live.lasts.get('late')]).toEqual([{ memberId: 'dead', isClean: false }, undefined])
})

test.each([
  ['jumps ahead', 0, 30],
  ['was behind at the crash', -30, 0],
])('keeps a young row although the clock of the member that ages rows %s', async (_, daysBefore, daysAfter) => {
  let days = daysBefore
  const runtime = clockAhead(() => days * 86_400_000)
  const live = processOf('a', { forgetAfterMs: 4 * minute }, runtime)
  await clock.settle(live.fleet.join())
  const dead = await join('dead', ['x'])
  dead.link.cut()
  await clock.advance(1.5 * minute)
  days = daysAfter
  await clock.advance(2 * minute)
  await clock.settle(live.fleet.open('x'))
  expect(live.lasts.get('x')).toEqual({ memberId: 'dead', isClean: false })
})

test('by default a row stays for seven days', async () => {
  const live = await join('a')
  const dead = await join('dead', ['x'])
  dead.link.cut()
  await clock.settle(dead.client.close({ timeoutMs: 0 }))
  const after = async (days: number): Promise<readonly string[]> => {
    clock.stepWall(days * 86_400_000)
    await clock.advance(11 * minute)
    return await words(live.fleet.leftovers())
  }
  expect([await after(0), await after(6.9), await after(0.1)]).toEqual([['entity x'], ['entity x'], []])
}, 120_000)

test('refuses bad options, and finds nothing where no fleet ever ran', async () => {
  expect(() => processOf('a', { forgetAfterMs: -1 })).toThrow(/forgetAfterMs/)
  expect(await failure(operatorOf().prune(Object({ notes: 'yes' })))).toMatchObject({ code: 'CONFIG' })
  expect([await words(operatorOf().leftovers()), await words(operatorOf().prune())]).toEqual([[], []])
})
