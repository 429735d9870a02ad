/** Group commit: who shares a transaction, in which order, and who is told what when some of it is refused. */

import { describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import type { Appended, GroupOffsets, PartitionRecords, Refusal } from '../../src/kafka/requests/transaction.js'
import { TransactionFailure } from '../../src/kafka/requests/transaction.js'
import { noStamp } from '../../src/kafka/wire/bytes/record-buffer.js'
import type { Accumulator } from '../../src/producer/accumulator.js'
import { Call, type Caller } from '../../src/producer/call.js'
import { GroupCommit } from '../../src/producer/group-commit.js'
import { ParkedCalls } from '../../src/producer/parked-calls.js'
import type { ProducerParts } from '../../src/producer/parts.js'
import type { GuardedOffsets, GuardedRecord } from '../../src/producer/records.js'
import { prepareSend } from '../../src/producer/records.js'
import { TransactionSize } from '../../src/producer/transaction-size.js'
import { ManualClock } from '../../src/testing/clock.js'
import { codeOf } from '../support/code-of.js'

const runtime = new ManualClock()

type Commit = (entries: readonly PartitionRecords[], offsets: readonly GroupOffsets[]) => readonly Appended[]

function valuesOf(entries: readonly PartitionRecords[]): string[] {
  return entries.flatMap(({ topic, partition, records }) =>
    records.map(({ value }) => `${topic}-${partition}:${Buffer.from(value ?? []).toString()}`),
  )
}

function refused(refusals: readonly Partial<Refusal>[]): TransactionFailure {
  const filled = refusals.map((refusal) => ({
    topic: 'jobs',
    partition: 0,
    kafkaCode: 87,
    message: 'refused by script',
    isPartitionRefused: false,
    recordIndexes: [],
    ...refusal,
  }))
  return new TransactionFailure({ kind: 'refused', refusals: filled }, 'refused by script')
}

/** Offsets from 0 for every entry. */
const commits = (entries: readonly PartitionRecords[]): readonly Appended[] =>
  entries.map(({ records }) => [{ baseOffset: 0n, count: records.length }])

/** Refuses the records whose value is `bad`, naming them where `named`. */
function refusesBad(named: boolean): Commit {
  return (entries) => {
    const refusals = entries.flatMap(({ topic, partition, records }) => {
      const bad = records.flatMap(({ value }, index) => (Buffer.from(value ?? []).toString() === 'bad' ? [index] : []))
      return bad.length === 0 ? [] : [{ topic, partition, recordIndexes: named ? bad : [] }]
    })
    if (refusals.length > 0) throw refused(refusals)
    return commits(entries)
  }
}

/** Offsets as text: group, topic, partition and offset. */
function offsetsOf(groups: readonly GroupOffsets[]): string[] {
  return groups.flatMap(({ consumerGroupId, topics }) =>
    topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, offset }) => `${consumerGroupId} ${topic}-${partition}:${offset}`),
    ),
  )
}

function toCommit(offset: string, partition = 0, consumerGroupId = 'g'): GuardedOffsets {
  return { consumerGroupId, topics: [{ topic: 'inputs', partitions: [{ partition, offset }] }] }
}

/** With `isKnown` calls are encoded when they come, and read back after a refusal. Otherwise they are kept. */
function beginWith(isKnown: boolean, script: readonly Commit[]) {
  const transactions: string[][] = []
  const committed: string[][] = []
  const outcomes: string[] = []
  const counted: string[] = []
  const last = script.at(-1) ?? commits
  const shape = { partitionCount: 4, maxBatchBytes: 950_000 }
  const parts = {
    transactions: {
      async commit(shared: Accumulator) {
        const entries = shared.entries.map((one) => ({ ...one, records: one.buffers.flatMap((b) => b.readBack()) }))
        transactions.push(valuesOf(entries))
        committed.push(offsetsOf(shared.offsets))
        if (transactions.length > 50) throw new Error('it goes round in circles')
        shared.appendedAt((script[transactions.length - 1] ?? last)(entries, shared.offsets))
      },
    },
    topics: {
      async shapeOf(topic: string) {
        counted.push(topic)
        if (topic === 'gone') throw coordinationError('REFUSED', 'gone', { topic, partition: -1, kafkaCode: 3 })
        return shape
      },
      knownShape: (topic: string) => (isKnown && topic !== 'gone' ? shape : undefined),
      afterRefusal: () => undefined,
    },
    parked: new ParkedCalls(),
    size: new TransactionSize(runtime, 10_000),
  }
  const group = new GroupCommit(parts as unknown as ProducerParts)
  const call = (name: string, records: readonly GuardedRecord[], offsets?: GuardedOffsets): void => {
    const caller: Caller = {
      committed: (_, positions) => outcomes.push(`${name} ${positions.map((at) => `${at.partition}@${at.offset}`)}`),
      failed: (_, error) => outcomes.push(`${name} ${codeOf(error)}`),
    }
    const sends = records.map((record) => prepareSend(record, noStamp, runtime))
    group.add(Object.assign(new Call(caller, sends, noStamp, { offsets }), { number: 2 }))
  }
  const add = (value: string, partition: number | 'any' = 0, topic = 'jobs'): void => {
    const message = partition === 'any' ? { value } : { value, partition }
    call(value, [{ topic, messages: [message] }])
  }
  return { group, add, call, transactions, committed, outcomes, counted, shape, size: parts.size }
}

describe.each([true, false])('a group (topics known: %s)', (isKnown) => {
  const begin = (...script: Commit[]) => beginWith(isKnown, script)

  test('asks once for each topic, also for one that is missing', async () => {
    const { group, add, outcomes, counted } = begin()
    for (const value of ['a', 'b', 'c']) {
      add(value, 0, 'gone')
      add(value)
    }
    await group.run()
    expect(counted).toEqual(['gone', 'jobs'])
    expect(outcomes.filter((outcome) => outcome.endsWith('REFUSED'))).toHaveLength(3)
  })

  test('shares one transaction in call order; each send has its own offsets', async () => {
    const { group, add, transactions, outcomes } = begin()
    add('a')
    add('b', 1)
    add('c')
    add('d', 'any')
    await group.run()
    expect(transactions).toEqual([['jobs-0:a', 'jobs-0:c', 'jobs-1:b', 'jobs-2:d']])
    expect(outcomes).toEqual(['a 0@0', 'b 1@0', 'c 0@1', 'd 2@0'])
  })

  test('rejects what fails its own check, and nobody else', async () => {
    const { group, add, transactions, outcomes } = begin()
    add('a')
    add('b', 7)
    add('c', 0, 'gone')
    add('d')
    await group.run()
    expect(transactions).toEqual([['jobs-0:a', 'jobs-0:d']])
    expect(outcomes).toEqual(['b REFUSED', 'c REFUSED', 'a 0@0', 'd 0@1'])
  })

  test('of which nothing is left runs no transaction', async () => {
    const { group, add, transactions } = begin()
    add('a', 7)
    await group.run()
    expect(transactions).toEqual([])
  })

  test('runs again without the records that the broker named, in order', async () => {
    const { group, add, transactions, outcomes } = begin(refusesBad(true))
    for (const value of ['a', 'bad', 'b', 'bad', 'c']) add(value)
    await group.run()
    expect(transactions.at(-1)).toEqual(['jobs-0:a', 'jobs-0:b', 'jobs-0:c'])
    expect(outcomes).toEqual(['bad REFUSED', 'bad REFUSED', 'a 0@0', 'b 0@1', 'c 0@2'])
  })

  test('runs the sends of a batch that was refused whole one by one, in order, and the others together', async () => {
    const { group, add, transactions, outcomes } = begin(refusesBad(false))
    add('x', 1)
    for (const value of ['a', 'bad', 'b']) add(value)
    add('y', 1)
    await group.run()
    const committed = transactions.flat().filter((value) => value.startsWith('jobs-1'))
    expect(committed.slice(-2)).toEqual(['jobs-1:x', 'jobs-1:y'])
    expect(outcomes.map((outcome) => outcome.split(' ')[0])).toEqual(['x', 'a', 'bad', 'b', 'y'])
    expect(outcomes[2]).toBe('bad REFUSED')
  })

  test.each([3, 29])(
    'tells every sender of a partition that could not be enlisted (%d), and runs the rest',
    async (code) => {
      const { group, add, outcomes } = begin((entries) => {
        if (entries.some(({ partition }) => partition === 1))
          throw refused([{ partition: 1, kafkaCode: code, isPartitionRefused: true }])
        return commits(entries)
      })
      add('a')
      add('b', 1)
      add('c', 1)
      await group.run()
      expect(outcomes).toEqual(['b REFUSED', 'c REFUSED', 'a 0@0'])
    },
  )

  test('does not go round in circles when what was refused is none of its sends', async () => {
    const { group, add, transactions, outcomes } = begin(() => {
      throw refused([{ topic: '__coordination_state', partition: 3, kafkaCode: 29, isPartitionRefused: true }])
    })
    add('a')
    add('b', 1)
    await group.run()
    expect(transactions).toHaveLength(1)
    expect(outcomes).toEqual(['a REFUSED', 'b REFUSED'])
  })

  test('is told any other failure as it is', async () => {
    const { group, add, transactions, outcomes } = begin(() => {
      throw coordinationError('COMMIT_UNKNOWN', 'who knows', { role: 'r' })
    })
    add('a')
    add('b')
    await group.run()
    expect(transactions).toHaveLength(1)
    expect(outcomes).toEqual(['a COMMIT_UNKNOWN', 'b COMMIT_UNKNOWN'])
  })

  test('keeps the order through a second refusal among the sends that run again', async () => {
    const refusesFirst: Commit = () => {
      throw refused([{ partition: 1 }])
    }
    const { group, add, outcomes } = begin(refusesFirst, refusesBad(false))
    for (const value of ['a', 'bad', 'b']) add(value)
    add('c', 1)
    add('d')
    add('e')
    await group.run()
    expect(outcomes).toEqual(['a 0@0', 'bad REFUSED', 'b 0@0', 'c 1@0', 'd 0@0', 'e 0@1'])
  })

  test('rejects at once a send with one certain fault, and spares the same place of another topic', async () => {
    const refusesFirst: Commit = () => {
      throw refused([{ partition: 1 }, { recordIndexes: [0] }])
    }
    const { group, add, call, outcomes } = begin(refusesFirst, commits)
    add('a', 0, 'audit')
    call('both', [{ topic: 'jobs', messages: [1, 0].map((partition) => ({ value: 'x', partition })) }])
    await group.run()
    expect(outcomes).toEqual(['both REFUSED', 'a 0@0'])
  })

  test('places keys by the partitions that the topic has when it leaves the queue', async () => {
    const { group, call, outcomes, shape } = begin()
    call('a', [
      {
        topic: 'jobs',
        messages: [
          { key: 'a', value: 'x' },
          { key: 'a', value: 'x', partition: 1 },
        ],
      },
    ])
    shape.partitionCount = 12
    await group.run()
    expect(outcomes).toEqual(['a 4@0,1@0'])
  })

  test('rejects a send whose partition is gone when it leaves the queue', async () => {
    const { group, call, outcomes, shape } = begin()
    call('a', [{ topic: 'jobs', messages: [3, 0].map((partition) => ({ value: 'x', partition })) }])
    shape.partitionCount = 3
    await group.run()
    expect(outcomes).toEqual(['a REFUSED'])
  })

  test.each([
    ['stayed', undefined, [3, 4]],
    ['shrunk', 4_000, [1, 1, 1, 1, 1, 1, 1]],
    ['doubled', 0, [6, 1]],
  ])('fills its transactions in order, up to a size that has %s since the calls', async (_, tookMs, counts) => {
    const { group, add, transactions, size } = begin()
    for (const name of 'abcdefg') add(name.repeat(200_000))
    if (tookMs !== undefined) await size.learnFrom(size.bytes, () => runtime.advance(tookMs))
    for (let runs = 0; runs < 7; runs++) await group.run()
    expect(transactions.map(({ length }) => length)).toEqual(counts)
    expect(transactions.flat().map((value) => value.at(-1))).toEqual([...'abcdefg'])
  })

  test('that is refused tells everybody, once', async () => {
    const { group, add, transactions, outcomes } = begin()
    add('a')
    add('b')
    group.refuse(coordinationError('CLOSED', 'closed', {}))
    await group.run()
    expect(outcomes).toEqual(['a CLOSED', 'b CLOSED'])
    expect(transactions).toEqual([])
  })

  test('commits one send of any size, and leaves what does not fit beside it for the next run', async () => {
    const { group, add, transactions } = begin()
    const large = 'x'.repeat(2 ** 20)
    for (const value of [large, 'a', 'b']) add(value)
    await group.run()
    expect(group.isDone).toBe(false)
    expect(transactions).toEqual([[`jobs-0:${large}`]])
    await group.run()
    expect(group.isDone).toBe(true)
    expect(transactions.at(-1)).toEqual(['jobs-0:a', 'jobs-0:b'])
  })
})

describe.each([true, false])('calls with several records and consumer offsets (topics known: %s)', (isKnown) => {
  const begin = (...script: Commit[]) => beginWith(isKnown, script)
  const to = (topic: string, ...values: string[]): GuardedRecord => ({
    topic,
    messages: values.map((value, index) => ({ value, partition: index % 2 })),
  })

  test('are told the positions of their messages in the order of the messages', async () => {
    const { group, call, transactions, outcomes } = begin()
    call('first', [to('jobs', 'a', 'b', 'c'), to('audit', 'd'), to('jobs', 'e')])
    call('second', [to('audit', 'f'), { topic: 'jobs', messages: [] }])
    await group.run()
    expect(transactions).toEqual([['jobs-0:a', 'jobs-0:c', 'jobs-0:e', 'jobs-1:b', 'audit-0:d', 'audit-0:f']])
    expect(outcomes).toEqual(['first 0@0,1@0,0@1,0@0,0@2', 'second 0@1'])
  })

  test('share a transaction, in which the last offset of a partition counts', async () => {
    const { group, call, committed } = begin()
    call('a', [], toCommit('5'))
    call('b', [to('jobs', 'x')], toCommit('7', 1))
    call('c', [], toCommit('9', 0, 'other'))
    call('d', [], toCommit('4'))
    await group.run()
    expect(committed).toEqual([['g inputs-0:4', 'g inputs-1:7', 'other inputs-0:9']])
  })

  test('lose all of their records and offsets with one record that is refused; the others run again in order', async () => {
    const { group, call, transactions, committed, outcomes } = begin(refusesBad(true))
    call('first', [to('jobs', 'a')], toCommit('1'))
    call('wrong', [to('audit', 'b'), to('jobs', 'bad')], toCommit('2'))
    call('last', [to('jobs', 'c')], toCommit('3', 1))
    await group.run()
    expect(transactions.at(-1)).toEqual(['jobs-0:a', 'jobs-0:c'])
    expect(committed.at(-1)).toEqual(['g inputs-0:1', 'g inputs-1:3'])
    expect(outcomes).toEqual(['wrong REFUSED', 'first 0@0', 'last 0@1'])
  })

  /** Refuses what group `g` commits for partition 1, and nothing that is written to that partition. */
  const refusesOffset = (isPartitionRefused: boolean): Commit => {
    return (entries, offsets) => {
      if (
        offsetsOf(offsets).some((one) => one.startsWith('g inputs-1:') && (isPartitionRefused || one.endsWith(':13')))
      )
        throw refused([{ topic: 'inputs', partition: 1, consumerGroupId: 'g', isPartitionRefused }])
      return commits(entries)
    }
  }

  test.each([
    ['the partition', true, ['also for it REFUSED', 'bad REFUSED', 'to it 1@0', 'of another group ', 'good 0@0']],
    ['one offset', false, ['to it 1@0', 'also for it ', 'bad REFUSED', 'of another group ', 'good 0@0']],
  ])('are rejected where their offsets are refused for %s, and nobody else is', async (_, isPartition, expected) => {
    const { group, call, outcomes } = begin(refusesOffset(isPartition))
    call('to it', [{ topic: 'inputs', messages: [{ value: 'x', partition: 1 }] }])
    call('also for it', [], toCommit('3', 1))
    call('bad', [to('jobs', 'y')], toCommit('13', 1))
    call('of another group', [], toCommit('2', 1, 'other'))
    call('good', [to('jobs', 'z')], toCommit('4'))
    await group.run()
    expect(outcomes).toEqual(expected)
  })

  test('are rejected for one refused offset among several, but not for that partition of another topic', async () => {
    const { group, call, committed, outcomes } = begin(refusesOffset(true))
    const partitions = [0, 1].map((partition) => ({ partition, offset: '1' }))
    const of = (...topics: string[]) => ({
      consumerGroupId: 'g',
      topics: topics.map((topic) => ({ topic, partitions })),
    })
    call('bad', [], of('a', 'inputs'))
    call('good', [], of('b', 'c'))
    await group.run()
    expect(outcomes).toEqual(['bad REFUSED', 'good '])
    expect(committed.at(-1)).toEqual(['g b-0:1', 'g b-1:1', 'g c-0:1', 'g c-1:1'])
  })

  test('that name a missing topic are rejected whole, without a transaction', async () => {
    const { group, call, transactions, committed, outcomes } = begin()
    call('half', [to('jobs', 'a'), to('gone', 'b')], toCommit('1'))
    await group.run()
    expect([transactions, committed]).toEqual([[], []])
    expect(outcomes).toEqual(['half REFUSED'])
  })
})
