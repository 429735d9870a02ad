/** The rows of `mandate/entities`. The process that is cut both serves and calls, so no other is alive. */
import { expect } from 'vitest'
import { defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { pause, values } from '../../support/memory.js'
import {
  durable,
  enter,
  entryOf,
  expectEntries,
  expectWholeOrAbsent,
  type Ledger,
  leaseMs,
  options,
  polled,
  storedEntries,
  takeoverMs,
} from './fleet-ledgers.js'
import { entryOfInput, feedOptions, untilWritten, withInput, writeInput } from './fleet-rows.js'
import type { Actor, Row } from './row.js'

const Ledgers = defineEntity({
  name: 'ledgers',
  ...durable,
  methods: {
    add(state, entry: string, turn): number {
      enter(state, entry, turn)
      return state.entries.length
    },
    async relay(state: Ledger, entry: string, turn: MethodTurn): Promise<void> {
      await turn.of(Ledgers).get('bob').add(entry, { id: entry })
      enter(state, `relayed ${entry}`, turn)
    },
    plan(_state: Ledger, _input: undefined, turn: MethodTurn): void {
      turn.send(Ledgers.message('alice').wait())
      turn.setTimer('ring', Ledgers.timer.add('rung'), { afterMs: 500 })
    },
    wait(state: Ledger, _input: undefined, turn: MethodTurn): void {
      if (!state.entries.includes('woken')) turn.postpone({ afterMs: 300 })
      else enter(state, 'waited', turn)
    },
    wake(state: Ledger, _input: undefined, turn: MethodTurn): void {
      enter(state, 'woken', turn)
      turn.retryNow()
    },
  },
})

/** By default each process has a network of its own. A successor then gets the dead member's port, as after a restart. */
function serve({ client }: Actor, network = new MemoryNetwork()): ReturnType<typeof Ledgers.serve> {
  network.attach(client)
  return Ledgers.serve({ client })
}

/** For the callers of other files, which need no types of the methods. */
export const serveOn: (actor: Actor, network: MemoryNetwork) => Promise<unknown> = serve

const served = (actor: Actor): ReturnType<typeof serve> => actor.uncut(() => serve(actor))
const common = { options, withinMs: takeoverMs }

export const definitionRows: readonly Row[] = [
  {
    ...common,
    name: 'serve and a call with an id apply it once, and give its result',
    covers: ['EntityDefinition.serve', 'Entities.get'],
    trial: () => ({
      operation: async (actor) => expect(await (await serve(actor)).get('alice').add('a', { id: 'id' })).toBe(1),
      judge: (start) => expectEntries(start, { alice: ['a'] }),
    }),
  },
  {
    ...common,
    name: 'a call without an id commits its state with its records',
    covers: ['Entities.get'],
    trial() {
      let isConfirmed = false
      return {
        async operation(actor) {
          await (await served(actor)).get('alice').add(entryOf(actor))
          isConfirmed ||= actor.isFirst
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
    name: 'an inner call with an id happens once',
    covers: ['MethodTurn.of'],
    trial: () => ({
      operation: async (actor) => await (await served(actor)).get('alice').relay('a', { id: 'id' }),
      judge: (start) => expectEntries(start, { alice: ['relayed a'], bob: ['a'] }),
    }),
  },
  {
    ...common,
    name: 'a postponed message and a timer run their methods once',
    covers: ['EntityDefinition.message', 'MethodTurn.postpone', 'MethodTurn.retryNow'],
    trial: () => ({
      async operation(actor) {
        const alice = (await served(actor)).get('alice')
        await alice.plan(undefined, { id: 'plan' })
        await alice.wake(undefined, { id: 'wake' })
        await polled(actor, () => values().length >= 3)
      },
      async judge(start) {
        await serve(start('third'))
        await pause(leaseMs)
        // The timer counts from its turn, and the message from its append, so a late commit swaps them.
        expect(values().toSorted()).toEqual(['rung', 'waited', 'woken'])
        expect(values().indexOf('waited')).toBeGreaterThan(values().indexOf('woken'))
        await expectEntries(start, { alice: values() })
      },
    }),
  },
  {
    ...common,
    name: 'forget resets the state',
    covers: ['Entities.forget', 'MethodTurn.forget'],
    trial: () => ({
      async setUp(start) {
        const earlier = start('earlier')
        await (await serve(earlier)).get('alice').add('old')
        await earlier.client.close()
      },
      operation: async (actor) => await (await served(actor)).forget('alice'),
      judge: async (start) => expect(await storedEntries(start)).toEqual({ alice: [] }),
    }),
  },
  {
    ...common,
    name: 'a feed calls a method once for each good record',
    covers: ['Entities.feed'],
    cluster: withInput,
    trial() {
      const feed = async (actor: Actor, count: number): Promise<void> => {
        const ledgers = await served(actor)
        await untilWritten(actor, count, (signal) =>
          ledgers.feed('input', (one) => Ledgers.message('alice').add(entryOfInput(one)), { ...feedOptions, signal }),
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
