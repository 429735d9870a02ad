/** The rows of the calls that only read. Nothing needs to interrupt them, so they run only after routine events. */
import { expect } from 'vitest'
import { checkToken } from '../../../src/cli/subcommands/check-token.js'
import { describe } from '../../../src/cli/subcommands/describe.js'
import { planFleet, showFleet } from '../../../src/cli/subcommands/fleet.js'
import { exportBackup } from '../../../src/cli/subcommands/fleet-backup.js'
import { showLeftovers } from '../../../src/cli/subcommands/fleet-leftovers.js'
import { listFleets } from '../../../src/cli/subcommands/fleet-list.js'
import { listMessages } from '../../../src/cli/subcommands/fleet-messages.js'
import { history } from '../../../src/cli/subcommands/history.js'
import { read } from '../../../src/cli/subcommands/read.js'
import type { Leadership } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { pause } from '../../support/memory.js'
import { flags, mandate, succeed } from './command-line.js'
import { add, byEntity, joined, type Ledgers, leaseMs, ledgersOf, opened, options } from './fleet-ledgers.js'
import { promptMs } from './judges.js'
import type { Actor, Row, Start } from './row.js'

/** Longer than the time for which a client reuses a response. */
const restMs = 3_000
const hourMs = 3_600_000

interface Reading<World> {
  readonly covers: readonly string[]
  readonly expected: unknown
  /** Returns the call, which runs twice with a rest in between. */
  open(actor: Actor, world: World): (() => Promise<unknown>) | Promise<() => Promise<unknown>>
}

function rowsOf<World>(
  setUp: (start: Start) => Promise<World>,
  readings: readonly Reading<World>[],
  more: Partial<Row> = {},
): readonly Row[] {
  return readings.map(({ covers, expected, open }) => ({
    ...more,
    name: covers.join(' and '),
    covers,
    withinMs: restMs + 2 * leaseMs + promptMs,
    trial() {
      const results: unknown[] = []
      let world: World
      return {
        setUp: async (start) => (world = await setUp(start)),
        async operation(actor) {
          if (!actor.isFirst) return
          const call = await actor.uncut(async () => {
            const opened = await open(actor, world)
            results.push(await opened())
            await pause(restMs)
            return opened
          })
          results.push(await call())
        },
        judge: () => expect(results).toMatchObject([expected, expected]),
      }
    },
  }))
}

async function firstOf<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item
  return undefined
}

const valuesOf = async (table: Promise<Map<string, Buffer>>): Promise<readonly string[]> =>
  [...(await table).values()].map(String)

/** A living leader with a run, a note and a record, and a lease store with a lease and a node. */
async function withLeader(start: Start): Promise<Leadership> {
  const former = start('former').client
  await former.lead('own', (leadership) => leadership.note('left').then(() => true))
  await former.close()
  const { client } = start('leader')
  const leadership = await client.acquire('role')
  await client.runOncePer(leadership, hourMs, () => leadership.note('noted'))
  await leadership.send({ topic: 'orders', messages: [{ key: 'key', value: 'value' }] })
  await pause(50)
  return leadership
}

async function withLeases(start: Start): Promise<void> {
  const store = new LeaseStore({ client: start('owner').client })
  await store.acquire('group', 0, 'owner', hourMs)
  await store.heartbeat('service', 'node', 'address', hourMs)
}

/** A living member that owns alice, who has an entry and a timer. */
async function withOwner(start: Start): Promise<void> {
  const actor = start('owner')
  const fleet = await joined(actor)
  await add(actor, fleet, 'a')
  await using alice = await opened(actor, fleet)
  await alice.update((_, turn) => turn.setTimer('timer', 'later', { afterMs: hourMs }))
  await pause(50)
}

const ofClient = (
  name: string,
  expected: unknown,
  call: (actor: Actor, leader: Leadership) => Promise<unknown>,
): Reading<Leadership> => ({
  covers: [name.startsWith('mandate ') ? name : `CoordinationClient.${name}`],
  expected,
  open: (actor, leader) => () => call(actor, leader),
})

const ofLeader = (
  name: string,
  expected: unknown,
  call: (own: Leadership) => Promise<unknown>,
): Reading<Leadership> => ({
  covers: [`Leadership.${name}`],
  expected,
  async open({ client }) {
    const own = await client.acquire('own')
    return () => call(own)
  },
})

const ofStore = (name: string, expected: unknown, call: (store: LeaseStore) => Promise<unknown>): Reading<void> => ({
  covers: [`LeaseStore.${name}`],
  expected,
  open({ client }) {
    const store = new LeaseStore({ client })
    return () => call(store)
  },
})

const ofFleet = (name: string, expected: unknown, call: (fleet: Ledgers) => Promise<unknown>): Reading<void> => ({
  covers: [`Fleet.${name}`],
  expected,
  open(actor) {
    const fleet = ledgersOf(actor)
    return () => call(fleet)
  },
})

const ofFleetCommand = (name: string, expected: unknown, subcommand: () => Promise<number>): Reading<void> => ({
  covers: [`mandate fleet ${name}`],
  expected: { status: 0, output: expected },
  open: (actor) => () => mandate(actor, subcommand),
})

const held = { role: 'role', state: 'held', holder: 'leader', authority: 'current' }

export const rolesReadings: readonly Row[] = [
  ...rowsOf(withLeader, [
    ofClient('describe', { ...held, note: { text: 'noted' } }, ({ client }) =>
      client.describe('role', { notes: true }),
    ),
    ofClient('roles', [held], ({ client }) => client.roles()),
    ofClient('watch', held, ({ client }) => firstOf(client.watch('role'))),
    ofClient('history', [{ holder: 'leader' }], ({ client }) => client.history('role')),
    ofClient('runs', [{ outcome: 'done' }], ({ client }) => client.runs('role')),
    ofClient('checkToken', 'current', ({ client }, { token }) => client.checkToken('role', token)),
    ofClient('read', { messages: [{ value: Buffer.from('value') }] }, ({ client }) =>
      firstOf(client.read('orders', { from: 'earliest' })),
    ),
    ofClient('table', ['value'], ({ client }) => valuesOf(client.table('orders'))),
    ofClient('verify', [], async ({ client }) =>
      (await client.verify()).filter(({ severity, code }) => severity === 'error' || code === 'not-checked'),
    ),
    ofLeader('table', ['value'], (own) => valuesOf(own.table('orders'))),
    ofLeader('lastNote', { text: 'left' }, (own) => own.lastNote()),
  ]),
  ...rowsOf(withLeases, [
    ofStore('owners', [{ owner: 'owner' }], (store) => store.owners('group')),
    ofStore('members', [{ node: 'node' }], (store) => store.members('service')),
  ]),
]

const ownerReadings = rowsOf(
  withOwner,
  [
    ofFleet('describe', { owner: 'owner' }, (fleet) => fleet.describe('alice')),
    ofFleet('watch', { owner: 'owner' }, (fleet) => firstOf(fleet.watch('alice'))),
    ofFleet('history', [{ owner: 'owner' }], (fleet) => fleet.history('alice')),
    ofFleet('entities', { entities: [{ owner: 'owner' }, { owner: 'owner' }] }, (fleet) => fleet.entities()),
    ofFleet('members', [{ memberId: 'owner', state: 'live' }], (fleet) => fleet.members()),
    ofFleet('messages', { total: 1 }, (fleet) => fleet.messages('alice')),
    ofFleet('stored', { name: 'alice', state: { entries: ['a'] } }, (fleet) => firstOf(fleet.stored())),
    ofFleet('plan', [], (fleet) => fleet.plan()),
    ofFleet('leftovers', [], (fleet) => fleet.leftovers()),
  ],
  { options },
)

/** An owner reports its backlog only from time to time. */
const backlogReadings = rowsOf(
  (start) => withOwner(start).then(() => pause(2 * leaseMs)),
  [ofFleet('backlog', { pending: 1, isComplete: true }, (fleet) => fleet.backlog())],
  { options },
)

/** The work of a shard runs inside `fleet.lead`, so the call reaches the shard through a promise. */
const shardReadings = rowsOf(withLeader, [
  {
    covers: ['Shard.table'],
    expected: ['value'],
    async open(actor) {
      const fleet = await joined(actor, { ...byEntity, durable: undefined })
      return await new Promise((resolve, reject) => {
        fleet
          .lead('shards', 1, async (shard) => {
            resolve(() => valuesOf(shard.table('orders')))
            await new Promise((ended) => shard.signal.addEventListener('abort', ended))
          })
          .catch(reject)
      })
    },
  },
])

export const fleetReadings: readonly Row[] = [...ownerReadings, ...backlogReadings, ...shardReadings]

const containing = (text: string): unknown => expect.stringContaining(text)

export const commandReadings: readonly Row[] = [
  ...rowsOf(withLeader, [
    ofClient('mandate describe', { roles: [held] }, (actor) => succeed(actor, () => describe(['role'], flags))),
    ofClient('mandate roles', { roles: [held] }, (actor) => succeed(actor, () => describe([], flags))),
    ofClient('mandate history', { terms: [{ ending: 'open' }] }, (actor) =>
      succeed(actor, () => history('role', flags)),
    ),
    ofClient('mandate check-token', { authority: 'current' }, (actor, { token }) =>
      succeed(actor, () => checkToken('role', String(token), flags)),
    ),
    ofClient('mandate read', { value: 'value' }, (actor) =>
      succeed(actor, () => read('orders', { ...flags, output: 'ndjson', from: 'earliest' })),
    ),
  ]),
  ...rowsOf(
    withOwner,
    [
      ofFleetCommand('show', containing('"owner"'), () => showFleet('ledgers', 'alice', flags)),
      ofFleetCommand('list', containing('"ledgers"'), () => listFleets(flags)),
      ofFleetCommand('messages', containing('"alice"'), () => listMessages('ledgers', undefined, flags)),
      ofFleetCommand('export', containing('"alice"'), () => exportBackup('ledgers', { ...flags, live: true })),
      ofFleetCommand('plan', containing('"moves"'), () => planFleet('ledgers', flags)),
      ofFleetCommand('leftovers', containing('"ledgers"'), () => showLeftovers('ledgers', flags)),
    ],
    { options },
  ),
]

export const readings: readonly Row[] = [...rolesReadings, ...fleetReadings, ...commandReadings]
