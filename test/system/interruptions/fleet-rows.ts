/** The rows of a member of a `Fleet`. The methods that operate a fleet from outside are in `command-fleet-rows.ts`. */
import { createServer, IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { expect } from 'vitest'
import type { Shard } from '../../../src/fleet/index.js'
import { type ClusterSetup, cluster, record, values, withOrders } from '../../support/memory.js'
import {
  add,
  asOwner,
  byEntity,
  durable,
  enter,
  entryOf,
  expectEntries,
  expectWholeOrAbsent,
  joined,
  type LedgerOptions,
  type Ledgers,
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

function placementRows(owner: string, more: LedgerOptions): readonly Row[] {
  const rows: readonly Row[] = [
    {
      ...common,
      name: 'join sets up a new fleet that can store state',
      covers: ['Fleet.join'],
      trial: () => ({
        async operation(actor) {
          const fleet = ledgersOf(actor, more)
          await fleet.join()
          if (!actor.isFirst) await add(actor, fleet, 'a')
        },
        judge: (start) => expectEntries(start, { alice: ['a'] }),
      }),
    },
    {
      ...common,
      name: 'open and an update with an id apply it once',
      covers: ['Fleet.open', 'DurableEntity.update', 'OwnedEntity.close', 'EntityTurn.send'],
      trial: () => ({
        operation: async (actor) => await add(actor, await joined(actor, more), 'a', 'id'),
        judge: (start) => expectEntries(start, { alice: ['a'] }),
      }),
    },
    {
      ...common,
      name: 'an update without an id commits its state with its records',
      covers: ['DurableEntity.update'],
      trial() {
        let isConfirmed = false
        return {
          async operation(actor) {
            const fleet = await joined(actor, more)
            const alice = await actor.uncut(() => opened(actor, fleet))
            await alice.update((state, turn) => enter(state, entryOf(actor), turn))
            isConfirmed ||= actor.isFirst
            await alice.close()
          },
          async judge(start) {
            expectWholeOrAbsent(values(), isConfirmed)
            await expectEntries(start, { alice: values() })
          },
        }
      },
    },
    {
      ...common,
      name: "a handle's renew and send commit all records or none",
      covers: ['Ownership.send', 'Ownership.renew'],
      cluster: { ...withOrders, topics: ['orders', 'copies'] },
      trial() {
        let isConfirmed = false
        return {
          async operation(actor) {
            const fleet = await joined(actor, more)
            await using alice = await actor.uncut(() => opened(actor, fleet))
            await alice.renew()
            await alice.send([record(entryOf(actor)), { ...record(entryOf(actor)), topic: 'copies' }])
            isConfirmed ||= actor.isFirst
          },
          judge() {
            expectWholeOrAbsent(values(), isConfirmed)
            expect(values('copies')).toEqual(values())
          },
        }
      },
    },
    {
      ...common,
      name: 'forget erases the state with its ids',
      covers: ['Fleet.forget'],
      trial: () => ({
        setUp: (start) => withMember(start('earlier'), (fleet, actor) => add(actor, fleet, 'old', 'id'), more),
        async operation(actor) {
          const fleet = await joined(actor, more)
          await asOwner(actor, () => fleet.forget('alice'))
        },
        async judge(start) {
          expect(await storedEntries(start)).toEqual({})
          await withMember(start('third'), (fleet, actor) => add(actor, fleet, 'new', 'id'), more)
          expect(await storedEntries(start)).toEqual({ alice: ['new'] })
        },
      }),
    },
    {
      ...common,
      name: 'leave keeps the state, and leaves no member and no owner',
      covers: ['Fleet.leave', 'Fleet.asyncDispose'],
      trial: () => ({
        async operation(actor) {
          await using fleet = await joined(actor, more)
          await actor.uncut(() => add(actor, fleet, 'a', 'id'))
          // The successor must have seen the first process go, which owns nothing if it had begun to leave.
          await actor.uncut(() => polled(actor, async () => (await fleet.members()).length === 1))
        },
        async judge(start) {
          await expectEntries(start, { alice: ['a'] })
          const fleet = ledgersOf(start('observer'), more)
          expect(await fleet.members()).toEqual([])
          expect((await fleet.describe('alice')).owner).toBeUndefined()
        },
      }),
    },
  ]
  return rows.map((row) => ({ ...row, name: `owned by ${owner}: ${row.name}` }))
}

const inputs = ['1', '2', 'bad', '3']
export const withInput: ClusterSetup = { ...withOrders, topics: ['orders', 'input', 'letters'] }

export async function writeInput(start: Start): Promise<void> {
  const { client } = start('producer')
  const leadership = await client.acquire('producer')
  await leadership.send({ topic: 'input', messages: inputs.map((value) => ({ value })) })
  await client.close()
}

export function entryOfInput({ value }: { readonly value: Buffer | null }): string {
  if (String(value) === 'bad') throw Object.assign(new Error('The record is bad'), { retriable: false })
  return String(value)
}

/** Runs a call that lasts until its signal aborts, and stops it when `orders` has so many records. */
export async function untilWritten(
  actor: Actor,
  count: number,
  call: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = new AbortController()
  const running = call(stop.signal)
  await Promise.race([running, polled(actor, () => cluster.committed('orders').length >= count)])
  stop.abort()
  await running
}

export const feedOptions = { from: 'earliest', maxMessages: 2, deadLetters: 'letters' } as const

async function copyInput(shard: Shard): Promise<void> {
  for await (const { messages, offsets } of shard.read('input', { groupId: 'g', from: 'earliest', maxMessages: 2 })) {
    await shard.send({ topic: 'orders', messages: messages.map(({ value }) => ({ value })) }, { offsets })
  }
}

const givingUp: LedgerOptions = {
  durable: {
    ...durable,
    receive(state, body, turn) {
      enter(state, body, turn)
      if (body === 'bad') throw new Error('The message is bad')
    },
    retry: { pausesMs: [100], giveUp: (state, { body }, turn) => enter(state, `gave up ${body}`, turn) },
  },
}

const messageRows: readonly Row[] = [
  {
    ...common,
    name: 'messages and timers arrive once and in order',
    covers: ['Fleet.message', 'EntityTurn.setTimer', 'EntityTurn.cancelTimer'],
    trial: () => ({
      async operation(actor) {
        const fleet = await joined(actor)
        await using alice = await actor.uncut(() => opened(actor, fleet))
        await alice.update(
          (state, turn) => {
            enter(state, 'sent', turn)
            turn.send([fleet.message('bob', 'a'), fleet.message('bob', 'b')])
            turn.send(fleet.message('carol', 'later', { afterMs: 500 }))
            turn.setTimer('kept', 'named', { afterMs: 500 })
            turn.setTimer('cancelled', 'never', { afterMs: 3_600_000 })
          },
          { id: 'send' },
        )
        await alice.update((_, turn) => turn.cancelTimer('cancelled'))
        await polled(actor, () => values().length >= 5)
      },
      async judge(start) {
        await runAnotherMember(start)
        await expectEntries(start, { alice: ['sent', 'named'], bob: ['a', 'b'], carol: ['later'] })
        expect((await ledgersOf(start('observer')).messages('alice')).total).toBe(0)
      },
    }),
  },
  {
    ...common,
    name: 'a failing message is given up once, and the next one arrives',
    covers: ['Fleet.message'],
    trial: () => ({
      async operation(actor) {
        const fleet = await joined(actor, givingUp)
        await actor.uncut(async () => {
          await using alice = await opened(actor, fleet)
          const messages = [fleet.message('alice', 'bad'), fleet.message('alice', 'good')]
          await alice.update((_, turn) => turn.send(messages), { id: 'send' })
        })
        await polled(actor, () => values().length >= 2)
      },
      async judge(start) {
        await runAnotherMember(start, givingUp)
        await expectEntries(start, { alice: ['gave up bad', 'good'] })
      },
    }),
  },
  {
    ...common,
    name: 'a turn erases its entity together with its records and timers',
    covers: ['EntityTurn.forget'],
    trial: () => ({
      setUp: (start) =>
        withMember(start('earlier'), async (fleet, actor) => {
          await using alice = await opened(actor, fleet)
          await alice.update((state, turn) => {
            state.entries.push('old')
            turn.setTimer('timer', 'never', { afterMs: 3_600_000 })
          })
        }),
      async operation(actor) {
        const fleet = await joined(actor)
        await using alice = await actor.uncut(() => opened(actor, fleet))
        await alice.update((state, turn) => {
          if (state.entries.length > 0) turn.send(record('erased'))
          turn.forget()
        })
      },
      async judge(start) {
        expect(await storedEntries(start)).toEqual({})
        expect((await ledgersOf(start('observer')).messages('alice')).total).toBe(0)
        expect(values()).toEqual(['erased'])
      },
    }),
  },
  {
    ...common,
    name: 'a shard that sends with offsets copies each record once',
    covers: ['Fleet.lead', 'Shard.read', 'Shard.send'],
    cluster: withInput,
    trial() {
      const more = { placement: undefined, durable: undefined }
      const lead = async (actor: Actor, isDone: number): Promise<void> => {
        const fleet = await joined(actor, more)
        await untilWritten(actor, isDone, (signal) => fleet.lead('copies', 1, copyInput, { signal }))
      }
      return {
        setUp: writeInput,
        operation: (actor) => lead(actor, inputs.length),
        async judge(start) {
          // A further run reads the second copy of the input, behind whatever the offsets repeat.
          await writeInput(start)
          await lead(start('third'), 2 * inputs.length)
          expect(values()).toEqual([...inputs, ...inputs])
        },
      }
    },
  },
  {
    ...common,
    name: 'a feed makes one message or one dead letter of each record',
    covers: ['Fleet.feed'],
    cluster: withInput,
    trial() {
      const feed = async (actor: Actor, count: number): Promise<void> => {
        const fleet = await joined(actor)
        await untilWritten(actor, count, (signal) =>
          fleet.feed('input', (one) => fleet.message('alice', entryOfInput(one)), { ...feedOptions, signal }),
        )
      }
      return {
        setUp: writeInput,
        operation: (actor) => feed(actor, 3),
        async judge(start) {
          await writeInput(start)
          await feed(start('third'), 6)
          await expectEntries(start, { alice: ['1', '2', '3', '1', '2', '3'] })
          expect(values('letters')).toEqual(['bad', 'bad'])
        },
      }
    },
  },
]

function unconnectedRequest(): IncomingMessage {
  const head = { method: 'GET', url: '/', httpVersionMajor: 1, headers: { upgrade: 'websocket' } }
  return Object.assign(new IncomingMessage(Object.assign(new Socket(), { server: createServer() })), head)
}

/** Members have no address, so nothing is relayed: a request is let in, or gets 503 while a dead member owns the entity. */
function forwardRow(name: string, forward: (fleet: Ledgers, request: IncomingMessage) => Promise<boolean>): Row {
  return {
    ...common,
    name: `${name} claims a vacant entity`,
    covers: [`Fleet.${name}`],
    trial: () => ({
      async operation(actor) {
        const fleet = await joined(actor, byEntity)
        await polled(actor, async () => !(await forward(fleet, unconnectedRequest())))
        if (actor.isFirst) return
        expect((await fleet.describe('alice')).owner).toBe(actor.memberId)
        await add(actor, fleet, 'a')
      },
      judge: (start) => expectEntries(start, { alice: ['a'] }),
    }),
  }
}

export const fleetRows: readonly Row[] = [
  ...placementRows('entity', byEntity),
  ...placementRows('partition', {}),
  ...messageRows,
  forwardRow('forward', (fleet, request) => fleet.forward('alice', request, new ServerResponse(request))),
  forwardRow('forwardUpgrade', (fleet, request) =>
    fleet.forwardUpgrade('alice', request, request.socket, Buffer.alloc(0)),
  ),
]
