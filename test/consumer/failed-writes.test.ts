/** A loop does not read on past a batch for which a write has failed, wherever the write had its offsets. */
import { beforeEach, describe, expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import type { GroupBatch, Leadership } from '../../src/index.js'
import { clock, cluster, failure, record, until, useCluster, values, withDelays } from '../support/memory.js'
import { connect, follow, leader } from './readers.js'

useCluster({ ...withDelays, topics: ['in', 'orders'] })

const all = Array.from({ length: 600 }, (_, index) => `${index}`)
const tooLarge = record('x'.repeat(2_000_000))
const stopped = { code: 'TRANSACTION_ABORTED', message: expect.stringMatching(/send\(\[\], { offsets }\).*skipIf/) }
const ignore = (): void => undefined

let leadership: Leadership
beforeEach(async () => {
  ;({ leadership } = await leader())
  await clock.settle(leadership.send({ topic: 'in', messages: all.map((value) => ({ value })) }))
})

type Batch = Pick<GroupBatch, 'messages' | 'offsets'>
type Skipping = { readonly skipIf?: () => boolean }

const copiesOf = ({ messages }: Batch) => ({ topic: 'orders', messages: messages.map(({ value }) => ({ value })) })
const copy = (batch: Batch): Promise<unknown> => leadership.send(copiesOf(batch), { offsets: batch.offsets })
const isThird = ({ messages }: Batch): boolean => String(messages[0]?.value) === '80'

/** Copies 15 batches, and gives the third to `handle` instead. Resolves with what the loop threw. */
async function copyAllBut(handle: (batch: Batch) => Promise<unknown>): Promise<unknown> {
  const batches = leadership.read('in', { groupId: 'g', from: 'earliest', until: 'end', maxMessages: 40 })
  const thrown = await clock.settle(follow(batches, (batch) => (isThird(batch) ? handle(batch) : copy(batch))).ended)
  await clock.advance(50)
  return thrown
}

const failures: Record<string, (batch: Batch, options?: Skipping) => Promise<unknown>> = {
  'a transact that throws before its offsets': (batch, options) =>
    leadership.transact(async (transaction) => {
      await transaction.send(copiesOf(batch))
      throw new Error('mine')
    }, options),
  'a transact that throws after its offsets': ({ offsets }, options) =>
    leadership.transact(async (transaction) => {
      await transaction.sendOffsets(offsets)
      throw new Error('mine')
    }, options),
  'a send with the offsets': ({ offsets }, options) => leadership.send(tooLarge, { offsets, ...options }),
  'a send before that of the offsets': async ({ offsets }, options) => {
    await leadership.send(tooLarge, options)
    await leadership.send([], { offsets })
  },
}

describe.each(Object.entries(failures))('%s, whose error is caught,', (_, fail) => {
  const withoutThird = [...all.slice(0, 80), ...all.slice(120)]

  test('makes the loop throw, so that the next loop resumes at its batch', async () => {
    expect(await copyAllBut((batch) => fail(batch).catch(ignore))).toMatchObject(stopped)
    expect(values()).toEqual(all.slice(0, 80))
    expect([await copyAllBut(copy), values()]).toEqual([undefined, all])
  })

  test('may be retried', async () => {
    expect([await copyAllBut((batch) => fail(batch).catch(() => copy(batch))), values()]).toEqual([undefined, all])
  })

  test('is skipped by committing its offsets', async () => {
    const skip = (batch: Batch) => fail(batch).catch(() => leadership.send([], { offsets: batch.offsets }))
    expect([await copyAllBut(skip), values()]).toEqual([undefined, withoutThird])
  })

  test('is skipped by skipIf', async () => {
    const skip = (batch: Batch) => fail(batch, { skipIf: () => true }).catch(ignore)
    expect([await copyAllBut(skip), values()]).toEqual([undefined, withoutThird])
  })
})

test.each<[string, (batch: Batch) => Promise<unknown>]>([
  ['send', ({ offsets }) => leadership.send([], { offsets })],
  ['transact', ({ offsets }) => leadership.transact((transaction) => transaction.sendOffsets(offsets))],
])("a batch's offsets in a %s that has not waited do not pass a failed send", async (_, commit) => {
  const thrown = await copyAllBut((batch) => Promise.allSettled([leadership.send(tooLarge), commit(batch)]))
  expect([thrown, cluster.committedOffsets('g')]).toMatchObject([{ code: 'TERM_ENDED' }, [{ offset: 80n }]])
})

test('a skipIf that the options inherit counts', async () => {
  const inherited = ({ offsets }: Batch) => Object.assign(Object.create({ skipIf: () => true }), { offsets })
  expect(await copyAllBut((batch) => leadership.send(tooLarge, inherited(batch)).catch(ignore))).toBeUndefined()
})

describe('an unrelated transact that fails', () => {
  const fail = (options?: Skipping) => failure(leadership.transact(() => Promise.reject(new Error('mine')), options))
  const outcomeOf = (ended: Promise<unknown>) => Promise.race([ended, clock.advance(1_000).then(() => 'reads')])

  test('stops a loop that has uncommitted batches, unless its skipIf agrees', async () => {
    const loop = follow(leadership.read('in', { groupId: 'g', from: 'earliest' }))
    await until(() => loop.values.length === all.length)
    await fail({ skipIf: () => true })
    expect(await outcomeOf(loop.ended)).toBe('reads')
    await fail()
    expect(await outcomeOf(loop.ended)).toMatchObject(stopped)
  })

  test('leaves a loop alone whose batches are committed', async () => {
    const loop = follow(leadership.read('in', { groupId: 'g', from: 'earliest' }), copy)
    await until(() => values().length === all.length)
    await fail()
    expect(await outcomeOf(loop.ended)).toBe('reads')
  })
})

test('a shard that catches a failed send before its offsets gets the batch again', async () => {
  let hasFailed = false
  void new Fleet({ client: connect('b').client, name: 'f' }).lead('set', 1, async (shard) => {
    for await (const batch of shard.read('in', { groupId: 'g', from: 'earliest', maxMessages: 40 })) {
      try {
        await shard.send(isThird(batch) && !hasFailed ? tooLarge : copiesOf(batch))
        await shard.send([], { offsets: batch.offsets })
      } catch {
        hasFailed = true
      }
    }
  })
  await until(() => cluster.committedOffsets('g').some(({ offset }) => offset >= 600n), 30_000)
  expect([hasFailed, values()]).toEqual([true, all])
})
