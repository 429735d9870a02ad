/** The rows of a leadership. Each process acquires the role first, without a cut. */
import { expect } from 'vitest'
import type { Leadership } from '../../../src/index.js'
import { cluster, record, values, withDelays } from '../../support/memory.js'
import { expectEachWriteOnce, failoverMs, signed, type Who, who } from './judges.js'
import type { Actor, Row, Trial } from './row.js'

type Work = (leadership: Leadership, actor: Actor) => Promise<unknown>

const asLeader = (work: Work) => async (actor: Actor) =>
  await work(await actor.uncut(() => actor.client.acquire('role')), actor)

function leaderRow(name: string, methods: readonly string[], trial: () => Trial): Row {
  const covers = methods.map((method) => (method.includes('.') ? method : `Leadership.${method}`))
  return { name, covers, withinMs: failoverMs, cluster: { ...withDelays, topics: ['orders', 'audit', 'input'] }, trial }
}

/** `work` writes the name of its process to two topics, which must agree. */
function toBothTopics(work: Work): Trial {
  const confirmed = new Set<Who>()
  return {
    operation: asLeader(async (leadership, actor) => {
      await work(leadership, actor)
      confirmed.add(who(actor))
    }),
    judge() {
      expectEachWriteOnce(confirmed)
      expect(values('audit')).toEqual(values())
    },
  }
}

/** `work` copies `input` to `orders` for the group `copier`. */
function copying(work: Work): Trial {
  const input = ['a', 'b']
  return {
    setUp: async (start) => {
      const { client } = start('source')
      const messages = input.map((value) => ({ value }))
      await client.lead('source', (leadership) => leadership.send({ topic: 'input', messages }))
      await client.close()
    },
    operation: asLeader(work),
    judge() {
      expect(values()).toEqual(input)
      expect(cluster.committedOffsets('copier')).toHaveLength(1)
    },
  }
}

const batchesOf = (leadership: Leadership) =>
  leadership.read('input', { groupId: 'copier', from: 'earliest', until: 'end' })

/** `end` gives up the role. The successor's end must leave it vacant. */
function ending(end: (leadership: Leadership) => Promise<unknown>): Trial {
  return {
    operation: asLeader(end),
    judge: async (start) => expect(await start('judge').client.describe('role')).toMatchObject({ state: 'vacant' }),
  }
}

export const leadershipRows: readonly Row[] = [
  leaderRow('send writes to all of its topics or to none', ['send'], () =>
    toBothTopics((leadership, actor) => leadership.send([signed(actor), { ...signed(actor), topic: 'audit' }])),
  ),
  leaderRow('transact commits all of its sends or none', ['transact', 'TransactionScope.send'], () =>
    toBothTopics((leadership, actor) =>
      leadership.transact(async (transaction) => {
        await transaction.send(signed(actor))
        await transaction.send({ ...signed(actor), topic: 'audit' })
      }),
    ),
  ),
  leaderRow('send commits the offsets of read with its records', ['send', 'read'], () =>
    copying(async (leadership) => {
      for await (const { messages, offsets } of batchesOf(leadership)) {
        await leadership.send({ topic: 'orders', messages: messages.map(({ value }) => ({ value })) }, { offsets })
      }
    }),
  ),
  leaderRow('transact commits offsets with its records', ['transact', 'TransactionScope.sendOffsets'], () =>
    copying(async (leadership) => {
      for await (const { messages, offsets } of batchesOf(leadership)) {
        await leadership.transact(async (transaction) => {
          await transaction.sendOffsets(offsets)
          await transaction.send({ topic: 'orders', messages: messages.map(({ value }) => ({ value })) })
        })
      }
    }),
  ),
  leaderRow('send commits a note with its records', ['send'], () => ({
    operation: asLeader(async (leadership) => {
      const sent = Number((await leadership.lastNote())?.text ?? 0)
      for (let next = sent + 1; next <= 2; next++) await leadership.send(record(`${next}`), { note: `${next}` })
    }),
    judge: () => expect(values()).toEqual(['1', '2']),
  })),
  leaderRow('note replaces the note', ['note'], () => {
    let isConfirmed = false
    return {
      operation: asLeader(async (leadership, actor) => {
        if (isConfirmed) expect(await leadership.lastNote()).toMatchObject({ text: 'first' })
        await leadership.note(who(actor))
        isConfirmed = true
      }),
      async judge(start) {
        const { note } = await start('judge').client.describe('role', { notes: true })
        expect(note).toMatchObject({ text: 'successor' })
      },
    }
  }),
  leaderRow('renew confirms the term', ['renew'], () => {
    const confirmed = new Set<Who>()
    return {
      operation: asLeader(async (leadership, actor) => {
        await leadership.renew()
        await actor.uncut(() => leadership.send(signed(actor)))
        confirmed.add(who(actor))
      }),
      judge: () => expectEachWriteOnce(confirmed),
    }
  }),
  leaderRow('resign frees the role', ['resign', 'asyncDispose'], () =>
    ending((leadership) => leadership[Symbol.asyncDispose]()),
  ),
]
