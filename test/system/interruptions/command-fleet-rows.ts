/** The rows of `mandate fleet`, and of the methods of `Fleet` that its subcommands call. */
import { expect } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { acceptStale } from '../../../src/cli/subcommands/fleet-accept-stale.js'
import { importBackup } from '../../../src/cli/subcommands/fleet-backup.js'
import { callEntity } from '../../../src/cli/subcommands/fleet-call.js'
import { retryEntity, setState } from '../../../src/cli/subcommands/fleet-commands.js'
import { forgetEntity } from '../../../src/cli/subcommands/fleet-forget.js'
import { pruneFleet } from '../../../src/cli/subcommands/fleet-leftovers.js'
import { discardMessage } from '../../../src/cli/subcommands/fleet-messages.js'
import { type DrainFlags, drainMember, moveEntity, setWeight } from '../../../src/cli/subcommands/fleet-requests.js'
import { showState } from '../../../src/cli/subcommands/fleet-state.js'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Canaries } from '../../../src/format/fleet/canary.js'
import { topicIdOf } from '../../../src/kafka/requests/source.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { cluster, pause, values } from '../../support/memory.js'
import { flags, mandate, succeed } from './command-line.js'
import { serveOn } from './fleet-definition-rows.js'
import {
  add,
  byEntity,
  durable,
  enter,
  expectEntries,
  joined,
  type LedgerOptions,
  type Ledgers,
  leaseMs,
  ledgersOf,
  opened,
  options,
  polled,
  runAnotherMember,
  storedEntries,
  takeoverMs,
  withMember,
} from './fleet-ledgers.js'
import type { Actor, Row, Start } from './row.js'

const common = { options, withinMs: takeoverMs }
const waiting = { ...flags, waitMs: takeoverMs }

/** Starts a member that stays alive, and gives alice the entry `a`. */
async function owner(start: Start, more?: LedgerOptions): Promise<Ledgers> {
  const actor = start('owner')
  const fleet = await joined(actor, more)
  await add(actor, fleet, 'a')
  return fleet
}

async function sendToAlice(actor: Actor, fleet: Ledgers, bodies: readonly string[], afterMs = 0): Promise<void> {
  await using alice = await opened(actor, fleet)
  await alice.update((_, turn) => turn.send(bodies.map((body) => fleet.message('alice', body, { afterMs }))))
}

/** Starts a member that stays alive, at which alice's two messages wait for an hour after one failure. */
async function stuckOwner(start: Start): Promise<Ledgers> {
  const actor = start('owner')
  let hasFailed = false
  const receive: typeof enter = (state, body, turn) => {
    if (hasFailed) return enter(state, body, turn)
    hasFailed = true
    throw new Error('The receiver is down')
  }
  const fleet = await joined(actor, { durable: { ...durable, receive, retry: { pausesMs: [3_600_000] } } })
  await add(actor, fleet, 'a')
  await sendToAlice(actor, fleet, ['b', 'c'])
  await polled(actor, async () => (await fleet.messages('alice')).messages[0]?.attempts === 1)
  return fleet
}

function drainRow(name: string, typed: Partial<DrainFlags>, state: string): Row {
  return {
    ...common,
    name: `${name} (members are alive)`,
    covers: ['mandate fleet drain', typed.cancel ? 'Fleet.cancelDrain' : 'Fleet.drain'],
    trial() {
      let other: Ledgers
      return {
        async setUp(start) {
          await owner(start, byEntity)
          const actor = start('other')
          other = await joined(actor, byEntity)
          if (!typed.cancel) return
          await other.drain('owner')
          await polled(actor, async () => (await other.members()).some((one) => one.state === 'draining'))
        },
        operation: (actor) => succeed(actor, () => drainMember('ledgers', 'owner', { ...waiting, ...typed })),
        async judge(start) {
          expect((await other.members()).find(({ memberId }) => memberId === 'owner')?.state).toBe(state)
          await expectEntries(start, { alice: ['a'] })
        },
      }
    },
  }
}

function moveRow(what: string, more?: LedgerOptions): Row {
  return {
    ...common,
    name: `move hands ${what} over (members are alive)`,
    covers: ['mandate fleet move', 'Fleet.move'],
    trial() {
      let other: Ledgers
      let target: string
      return {
        async setUp(start) {
          await owner(start, more)
          const actor = start('other')
          other = await joined(actor, more)
          if (more === undefined) await polled(actor, async () => (await other.members()).every((one) => one.owned > 0))
          target = (await other.describe('alice')).owner === 'owner' ? 'other' : 'owner'
        },
        operation: (actor) => succeed(actor, () => moveEntity('ledgers', 'alice', target, waiting)),
        async judge(start) {
          expect((await other.describe('alice')).owner).toBe(target)
          await expectEntries(start, { alice: ['a'] })
        },
      }
    },
  }
}

function discardRow(name: string, discard: (actor: Actor, id: string) => Promise<unknown>): Row {
  return {
    ...common,
    name: `${name} deletes one message at the next start of a member`,
    covers: [name],
    trial() {
      let id = ''
      return {
        setUp: (start) =>
          withMember(start('earlier'), async (fleet, actor) => {
            await sendToAlice(actor, fleet, ['unwanted', 'wanted'], leaseMs / 2)
            id = (await fleet.messages('alice')).messages[0]?.id ?? ''
          }),
        operation: (actor) => discard(actor, id),
        async judge(start) {
          await runAnotherMember(start)
          await expectEntries(start, { alice: ['wanted'] })
        },
      }
    },
  }
}

const requestRows: readonly Row[] = [
  drainRow('drain empties a member', {}, 'draining'),
  drainRow('drain --cancel takes a drain back', { cancel: true }, 'live'),
  drainRow('drain --for-good decommissions a member', { forGood: true }, 'gone'),
  moveRow('an entity', byEntity),
  moveRow('a partition'),
  {
    ...common,
    name: 'weight changes the weight (the member is alive)',
    covers: ['mandate fleet weight', 'Fleet.setWeight'],
    trial() {
      let fleet: Ledgers
      return {
        setUp: async (start) => (fleet = await owner(start, byEntity)),
        operation: (actor) => succeed(actor, () => setWeight('ledgers', 'owner', '2', waiting)),
        judge: async () => expect(await fleet.members()).toMatchObject([{ weight: 2 }]),
      }
    },
  },
  {
    ...common,
    name: 'prune removes a dead member and its entities',
    covers: ['mandate fleet prune', 'Fleet.prune'],
    // The subcommand leads a role under the default lease of 30 s.
    withinMs: 60_000,
    trial: () => ({
      async setUp(start) {
        const dead = start('dead')
        await add(dead, await joined(dead, byEntity), 'a')
        dead.kill()
        await pause(2 * leaseMs)
      },
      operation: (actor) => succeed(actor, () => pruneFleet('ledgers', { ...flags, timeoutMs: 120_000 })),
      async judge(start) {
        const fleet = ledgersOf(start('observer'), byEntity)
        expect([await fleet.members(), await fleet.leftovers()]).toEqual([[], []])
        await expectEntries(start, { alice: ['a'] })
      },
    }),
  },
]

const entityRows: readonly Row[] = [
  {
    ...common,
    name: 'an interrupted owner carries out a discard and an erasure wholly',
    covers: ['mandate fleet discard', 'mandate fleet forget'],
    trial: () => ({
      async setUp(start) {
        await withMember(start('earlier'), async (fleet, actor) => {
          await sendToAlice(actor, fleet, ['unwanted', 'wanted'], 1_000)
          await using bob = await opened(actor, fleet, 'bob')
          await bob.update((state, turn) => {
            state.entries.push('old')
            turn.send(fleet.message('bob', 'never', { afterMs: 3_600_000 }))
          })
        })
        const operator = start('operator')
        const fleet = ledgersOf(operator)
        await fleet.discard('alice', (await fleet.messages('alice')).messages[0]?.id ?? '')
        const erase = () => forgetEntity('ledgers', 'bob', { ...flags, messages: true, waitMs: 1_000 })
        expect(await mandate(operator, erase)).toMatchObject({ status: 4 })
        operator.kill()
      },
      async operation(actor) {
        const fleet = await joined(actor)
        await polled(actor, () => values().length > 0)
        await actor.uncut(() => polled(actor, async () => (await fleet.messages('bob')).total === 0))
      },
      async judge(start) {
        await runAnotherMember(start)
        await expectEntries(start, { alice: ['wanted'] })
      },
    }),
  },
  // No member runs, so the request is written and its outcome is unknown.
  discardRow('mandate fleet discard', async (actor, id) => {
    const { status, output, error } = await mandate(actor, () => discardMessage('ledgers', 'alice', id, flags))
    expect(status, output + error).toBe(4)
    expect(JSON.parse(output)).toMatchObject({ outcome: 'unknown' })
  }),
  discardRow('Fleet.discard', (actor, id) => ledgersOf(actor).discard('alice', id)),
  {
    ...common,
    name: 'discard --all deletes the due messages (the owner is alive)',
    covers: ['mandate fleet discard'],
    trial() {
      let fleet: Ledgers
      return {
        setUp: async (start) => (fleet = await stuckOwner(start)),
        operation: (actor) =>
          succeed(actor, () => discardMessage('ledgers', 'alice', undefined, { ...flags, all: true })),
        async judge(start) {
          expect((await fleet.messages('alice')).total).toBe(0)
          await expectEntries(start, { alice: ['a'] })
        },
      }
    },
  },
  {
    ...common,
    name: 'retry runs the paused messages once (the owner is alive)',
    covers: ['mandate fleet retry'],
    trial: () => ({
      setUp: stuckOwner,
      operation: (actor) => succeed(actor, () => retryEntity('ledgers', 'alice', flags)),
      async judge(start) {
        await pause(1_000)
        await expectEntries(start, { alice: ['a', 'b', 'c'] })
      },
    }),
  },
  {
    ...common,
    name: 'forget --messages erases the state and the messages (the owner is alive)',
    covers: ['mandate fleet forget'],
    trial() {
      let fleet: Ledgers
      return {
        setUp: async (start) => (fleet = await stuckOwner(start)),
        async operation(actor) {
          const { outcome } = await succeed(actor, () => forgetEntity('ledgers', 'alice', { ...flags, messages: true }))
          expect(['erased', 'absent']).toContain(outcome)
        },
        async judge(start) {
          expect([await storedEntries(start), (await fleet.messages('alice')).total]).toEqual([{}, 0])
          expect(values()).toEqual(['a'])
        },
      }
    },
  },
  {
    ...common,
    name: 'accept-stale lets the state be read again',
    covers: ['mandate fleet accept-stale'],
    trial: () => ({
      async setUp(start) {
        const earlier = start('earlier')
        await withMember(earlier, (fleet, actor) => add(actor, fleet, 'a'))
        const topic = '__coordination_fleet-ledgers'
        const blind = new Canaries(topicIdOf(internalsOf(earlier.client).services.cluster, topic))
        // The second canary denies the first one, which gets no tombstone.
        for (const partition of [0, 0, 1, 1]) {
          const batch = blind.replacement(cluster.position(topic, partition).endOffset)
          cluster.append(topic, partition, { records: batch.map((one) => ({ ...one, headers: [], timestamp: 0n })) })
        }
        const isReplicated = (partition: number): boolean =>
          cluster.position(topic, partition).highWatermark === cluster.position(topic, partition).endOffset
        while (![0, 1].every(isReplicated)) await pause(1)
        await expect(storedEntries(start)).rejects.toThrow('stale replica')
      },
      operation: (actor) => succeed(actor, () => acceptStale('ledgers', flags)),
      judge: async (start) => expect(await storedEntries(start)).toEqual({ alice: ['a'] }),
    }),
  },
  {
    ...common,
    name: 'state --set replaces the state whose digest was read (the owner is alive)',
    covers: ['mandate fleet state'],
    trial: () => ({
      setUp: (start) => owner(start),
      async operation(actor) {
        const input = JSON.stringify({ entries: ['set'] })
        // The first process's request may take effect between the two subcommands. The refusal says to read again.
        for (;;) {
          const { digest } = await actor.uncut(() => succeed(actor, () => showState('ledgers', 'alice', flags)))
          const typed = { ...flags, set: 'file', digest: String(digest) }
          const { status, output } = await mandate(actor, () => setState('ledgers', 'alice', typed), { input })
          if (JSON.parse(output).outcome !== 'changed') return expect(status, output).toBe(0)
        }
      },
      judge: async (start) => expect(await storedEntries(start)).toEqual({ alice: ['set'] }),
    }),
  },
  {
    ...common,
    name: 'call --id runs the method once (the owner is alive)',
    covers: ['mandate fleet call'],
    trial() {
      const network = new MemoryNetwork()
      const call = (): Promise<number> => callEntity(['ledgers', 'alice', 'add', '"a"'], { ...flags, id: 'id' })
      return {
        setUp: (start) => serveOn(start('owner'), network),
        operation: async (actor) => expect(await succeed(actor, call, { network })).toMatchObject({ result: 1 }),
        judge: (start) => expectEntries(start, { alice: ['a'] }),
      }
    },
  },
]

/** Has a state, an id, two messages and a named timer. Every trial imports this text on a fresh cluster. */
let backup: string | undefined
const importTimeoutMs = 120_000

async function makeBackup(start: Start): Promise<void> {
  await withMember(start('earlier'), async (fleet, actor) => {
    await add(actor, fleet, 'a', 'id')
    await sendToAlice(actor, fleet, ['b', 'c'], 1_000)
    await using bob = await opened(actor, fleet, 'bob')
    await bob.update((_, turn) => turn.setTimer('timer', 'named', { afterMs: 1_000 }))
  })
  let text = ''
  const write = async (more: string): Promise<void> => {
    text += more
  }
  const { client } = start('exporter')
  await exportFleet(internalsOf(client), 'ledgers', { isLive: false, timeoutMs: importTimeoutMs, write })
  await client.close()
  backup = text
}

const importRow: Row = {
  name: 'import fills the fleet once, or says that it is complete',
  covers: ['mandate fleet import'],
  withinMs: 30_000,
  options: { leaseMs },
  trial: () => ({
    setUp: async (start) => backup === undefined && (await makeBackup(start)),
    async operation(actor) {
      const typed = { ...flags, timeoutMs: importTimeoutMs }
      try {
        await succeed(actor, () => importBackup('copy', typed), { input: backup ?? '' })
      } catch (error) {
        // The judge takes this way out.
        const isComplete = isCoordinationError(error, 'TOPIC') && /completely; start the members/.test(error.message)
        if (!isComplete) throw error
      }
    },
    async judge(start) {
      const before = values().length
      const copy = { name: 'copy' }
      await withMember(
        start('member'),
        (fleet, actor) => add(actor, fleet, 'again', 'id').then(() => pause(leaseMs)),
        copy,
      )
      expect(await storedEntries(start, 'copy')).toEqual({ alice: ['a', 'b', 'c'], bob: ['named'] })
      expect(values().slice(before).toSorted()).toEqual(['b', 'c', 'named'])
    },
  }),
}

export const fleetCommandRows: readonly Row[] = [...requestRows, ...entityRows, importRow]
