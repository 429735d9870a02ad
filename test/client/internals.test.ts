/** What the layers above a client get of it: its internals, and transactions that they may look at before these end. */
import { beforeEach, describe, expect, test } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import type { Deadline } from '../../src/kafka/requests/deadline.js'
import type { ProducedRecord } from '../../src/kafka/requests/record-types.js'
import type { Transaction } from '../../src/kafka/requests/transaction.js'
import { termOf } from '../../src/roles/term/leadership.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

const record = (value: string): ProducedRecord => ({
  key: null,
  value: new TextEncoder().encode(value),
  headers: [],
  timestamp: 0n,
})

let client: CoordinationClient
let leadership: Leadership

useCluster({ topics: ['jobs'] })
beforeEach(async () => {
  client = newClient({ memberId: 'one' })
  leadership = await clock.settle(client.acquire('pump'))
})

const committed = (): readonly string[] =>
  cluster.committed('jobs').map(({ value }) => new TextDecoder().decode(value ?? undefined))

const write = (value: string) => async (transaction: Transaction, deadline: Deadline) => {
  const [offsets] = await transaction.send([{ topic: 'jobs', partition: 0, records: [record(value)] }], deadline)
  return offsets?.[0]
}

describe('a transaction with a look at it', () => {
  test('is committed when the job returns, and gives what it returned', async () => {
    expect(await clock.settle(termOf(leadership).producer.runTransaction(write('a')))).toBe(0n)
    expect(committed()).toEqual(['a'])
  })

  test('is aborted when the job throws, whose error is rethrown, and the term goes on', async () => {
    const doubt = new Error('somebody was faster')
    const job = async (transaction: Transaction, deadline: Deadline): Promise<void> => {
      await write('b')(transaction, deadline)
      throw doubt
    }
    await expect(clock.settle(termOf(leadership).producer.runTransaction(job))).rejects.toBe(doubt)
    await clock.settle(leadership.send({ topic: 'jobs', messages: [{ value: 'c' }] }))
    expect(committed()).toEqual(['c'])
  })

  test('shares nothing with sends that wait beside it', async () => {
    const sends = ['d', 'e'].map((value) => leadership.send({ topic: 'jobs', messages: [{ value }] }))
    const failed = termOf(leadership).producer.runTransaction(async (transaction, deadline) => {
      await write('f')(transaction, deadline)
      throw new Error('no')
    })
    failed.catch(() => undefined)
    await clock.settle(Promise.all(sends))
    await expect(clock.settle(failed)).rejects.toThrow('no')
    expect(committed()).toEqual(['d', 'e'])
  })

  test('is refused once the term has ended, and where the broker refuses the token', async () => {
    await cluster.mint('pump')
    await expect(clock.settle(termOf(leadership).producer.runTransaction(write('g')))).rejects.toMatchObject({
      code: 'FENCED',
    })
    await expect(clock.settle(termOf(leadership).producer.runTransaction(write('h')))).rejects.toMatchObject({
      code: 'FENCED',
    })
    expect(committed()).toEqual([])
  })
})

test('the internals of a client are those that it uses, and of nothing else', () => {
  expect(internalsOf(client).services.settings.memberId).toBe('one')
  expect(() => internalsOf({} as CoordinationClient)).toThrow(expect.objectContaining({ code: 'CONFIG' }))
})
