/** The rows of `CoordinationClient`, except those of jobs. */
import { expect } from 'vitest'
import type { Leadership } from '../../../src/index.js'
import { cluster, pause } from '../../support/memory.js'
import { expectEachWriteOnce, failoverMs, leaseMs, promptMs, signed, type Who, who } from './judges.js'
import type { Actor, Row, Trial } from './row.js'

/** The operation wins the role and calls `use`, which writes. The successor's term must be the greater one. */
function winning(operation: (actor: Actor, use: (leadership: Leadership) => Promise<void>) => Promise<unknown>): Trial {
  const terms: Partial<Record<Who, bigint>> = {}
  const confirmed = new Set<Who>()
  return {
    operation: (actor) =>
      operation(actor, async (leadership) => {
        terms[who(actor)] = leadership.term
        await actor.uncut(() => leadership.send(signed(actor)))
        confirmed.add(who(actor))
      }),
    judge() {
      expectEachWriteOnce(confirmed)
      expect(terms.successor).toBeGreaterThan(terms.first ?? -1n)
    },
  }
}

/** A former leader has resigned, so the log and the coordinator know the role. */
function afterFormerLeader(trial: Trial): Trial {
  return {
    ...trial,
    async setUp(start) {
      const { client } = start('former')
      await client.acquire('role')
      await client.close()
    },
  }
}

/** One start of a program by cron. The successor is the next start, and has a single try. */
const nextStart = (): Trial =>
  winning(async (actor, use) => {
    if (!actor.isFirst) await pause(60_000)
    const leadership = await actor.client.tryAcquire('role')
    if (leadership === undefined) throw new Error('tryAcquire calls the free role taken')
    await use(leadership)
    await actor.client.close()
  })

export const clientRows: readonly Row[] = [
  {
    name: 'acquire takes the role',
    covers: ['CoordinationClient.acquire'],
    withinMs: failoverMs,
    trial: () => winning(async ({ client }, use) => await use(await client.acquire('role'))),
  },
  {
    name: 'tryAcquire takes a new role a minute later, and close frees it',
    covers: ['CoordinationClient.tryAcquire', 'CoordinationClient.close'],
    withinMs: 60_000 + promptMs,
    trial: nextStart,
  },
  {
    name: 'tryAcquire takes a resigned role a minute later',
    covers: ['CoordinationClient.tryAcquire'],
    withinMs: 60_000 + promptMs,
    trial: () => afterFormerLeader(nextStart()),
  },
  {
    name: 'lead runs its work and resigns',
    covers: ['CoordinationClient.lead'],
    withinMs: failoverMs,
    trial: () =>
      afterFormerLeader(winning(({ client }, use) => client.lead('role', (held) => use(held).then(() => true)))),
  },
  {
    name: 'a disposed client frees its roles',
    covers: ['CoordinationClient.asyncDispose'],
    withinMs: failoverMs,
    trial: () => ({
      async operation(actor) {
        await using client = actor.client
        await actor.uncut(() => Promise.all([client.acquire('role'), client.acquire('other')]))
      },
      async judge(start) {
        const { client } = start('judge')
        for (const role of ['role', 'other']) expect(await client.describe(role)).toMatchObject({ state: 'vacant' })
      },
    }),
  },
  {
    name: 'depose fences a frozen leader and frees its role',
    covers: ['CoordinationClient.depose'],
    withinMs: promptMs,
    trial() {
      let frozen: Actor
      let leadership: Leadership
      return {
        async setUp(start) {
          frozen = start('frozen')
          leadership = await frozen.client.acquire('role')
          frozen.process.stop()
        },
        operation: ({ client }) => client.depose('role'),
        async judge(start) {
          expect(await start('next').client.tryAcquire('role')).toBeDefined()
          frozen.process.continue()
          await expect(leadership.send(signed(frozen))).rejects.toThrow()
          expect(cluster.committed('orders')).toEqual([])
        },
      }
    },
  },
  {
    name: 'prepareTopic creates every topic and raises the terms',
    covers: ['CoordinationClient.prepareTopic'],
    withinMs: promptMs,
    trial() {
      const wanted = { notes: true, durable: ['wallets'], statePartitions: 2, placement: 'partition' } as const
      return {
        operation: ({ client }) => client.prepareTopic({ ...wanted, aboveTerm: 20n }),
        async judge(start) {
          const { client } = start('judge', { createTopic: false })
          const leadership = await client.acquire('role')
          await leadership.note('the notes topic exists')
          expect(leadership.term).toBeGreaterThan(20n)
          const { stateTopics } = await client.prepareTopic({ durable: ['wallets'] })
          expect(stateTopics).toMatchObject([{ partitions: 2, ownedBy: 'partition' }])
        },
      }
    },
  },
  {
    name: 'forget removes the note and the runs, a lease later',
    covers: ['CoordinationClient.forget'],
    withinMs: 2 * leaseMs + promptMs,
    trial: () => ({
      async setUp(start) {
        const { client } = start('former')
        await client.lead('role', (leadership) => client.runOncePer(leadership, 1_000, () => leadership.note('old')))
        await client.close()
      },
      async operation({ client, isFirst }) {
        if (!isFirst) {
          await pause(2 * leaseMs)
          const { note } = await client.describe('role', { notes: true })
          expect(await client.runs('role')).toHaveLength(note === undefined ? 0 : 1)
        }
        expect(await client.forget('role')).toBeOneOf(['removed', 'nothing'])
      },
      async judge(start) {
        const { client } = start('judge')
        expect(await client.runs('role')).toEqual([])
        expect((await client.describe('role', { notes: true })).note).toBeUndefined()
      },
    }),
  },
]
