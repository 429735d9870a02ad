/** Messages and requests to discard them, against their golden vectors. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { Inbox } from '../../src/fleet/durable/inbox.js'
import { KeyOffsets } from '../../src/fleet/durable/key-offsets.js'
import {
  type Attempts,
  attemptsIn,
  decodeAttempts,
  encodeAttempts,
  encodeAttemptsKey,
  noAttempts,
  parseAttemptsKey,
} from '../../src/format/fleet/attempts.js'
import { isMessageOrDiscard, keyKind } from '../../src/format/fleet/key-kind.js'
import { covers, decodeMark, encodeMark, type Mark, markIn, markKey } from '../../src/format/fleet/mark.js'
import {
  decodeMessageValue,
  discardValue,
  encodeDiscardKey,
  encodeMessageKey,
  encodeMessageValue,
  entityBytesOf,
  parseMessageKey,
  withMessageId,
} from '../../src/format/fleet/message.js'
import { type EntityName, parseFleetName } from '../../src/format/fleet/names.js'
import { encodeLayout, partitionsKey, placementKey, placementValue } from '../../src/format/fleet/state.js'
import { keyPartition } from '../../src/format/partition.js'
import { overwrite, stateTopic } from '../fleet/durable/wallets.js'
import { pendingKeys, receiving } from '../fleet/messages/inboxes.js'
import { clock, cluster, useCluster } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'

type Named<Fields> = readonly (Fields & { name: string })[]
type Key = { kind: string; afterMs: string; id: string; entity: EntityName; key: string }

const vectors: {
  keys: Named<Key & { partitions: number; partition: number }>
  ignored: Named<{ hex: string }>
  values: Named<{ body: string; text: string }>
  accepted: Named<{ body: string; text: string }>
  invalid: Named<{ hex: string; part: string }>
  requests: Named<{ text: string }>
  attempts: Named<{ key: string; fields: Attempts; text: string }>
  invalidPolicies: Named<{ text: string }>
  marks: Named<{ key: string; fields: Mark; text: string }>
  invalidMarks: Named<{ text: string; part: string }>
  stops: Named<{ text: string; markOffset: string; topicId: string; offset: string; dueAt: string; isStopped: boolean }>
  times: Named<{ key: string; appendTime: string; dueAt: string }>
  logs: Named<{
    partitions: number
    records: readonly (readonly [partition: number, appendTime: string, key: string, value: string | null])[]
    now: string
    received: Record<string, unknown[]>
    left: readonly string[]
  }>
} = JSON.parse(readFileSync(projectPath('golden-vectors', 'messages-v0', 'vectors.json'), 'utf8'))

const fleet = parseFleetName('accounts')

test.each(vectors.keys)('the key: $name', ({ kind, afterMs, id, entity, key, partitions, partition }) => {
  const [fields, bytes, isDiscard] = [{ afterMs: Number(afterMs), id, entity }, Buffer.from(key), kind === 'discard']
  expect((isDiscard ? encodeDiscardKey : encodeMessageKey)(fields)).toBe(key)
  expect([isMessageOrDiscard(keyKind(bytes)), parseMessageKey(fleet, bytes)]).toEqual([true, { ...fields, isDiscard }])
  expect(keyPartition(entityBytesOf(bytes), partitions)).toBe(partition)
})

test.each(vectors.keys)('any random bytes give an id of letters and digits: $name', ({ afterMs, entity }) => {
  const fields = { afterMs: Number(afterMs), entity }
  const unsent = Buffer.from(encodeMessageKey({ ...fields, id: '' }))
  for (let first = 0; first < 256; first += 16) {
    const random = Uint8Array.from({ length: 16 }, (_, index) => first + index)
    const id = expect.stringMatching(/^[A-Za-z\d]{16}$/)
    expect(parseMessageKey(fleet, withMessageId(unsent, random))).toEqual({ ...fields, id, isDiscard: false })
  }
})

test.each(vectors.ignored)('the ignored key: $name', ({ hex }) => {
  expect(parseMessageKey(fleet, Buffer.from(hex, 'hex'))).toBeUndefined()
})

test.each(vectors.values)('the value: $name', ({ body, text }) => {
  expect([encodeMessageValue(body), decodeMessageValue(Buffer.from(text))]).toEqual([text, JSON.parse(body)])
})

test.each(vectors.accepted)('the value of another writer: $name', ({ body, text }) => {
  expect(decodeMessageValue(Buffer.from(text))).toEqual(JSON.parse(body))
})

test.each(vectors.invalid)('the invalid value: $name', ({ hex, part }) => {
  expect(() => decodeMessageValue(Buffer.from(hex, 'hex'))).toThrow(expect.objectContaining({ code: 'FORMAT', part }))
})

test('the value of a request', () => {
  expect(vectors.requests).toMatchObject([{ text: discardValue }])
})

test.each(vectors.marks)('the mark: $name', ({ key, fields, text }) => {
  expect([markKey, encodeMark(fields), decodeMark(Buffer.from(text))]).toEqual([key, text, fields])
})

test.each(vectors.invalidMarks)('the invalid mark: $name', ({ text, part }) => {
  expect(() => decodeMark(Buffer.from(text))).toThrow(expect.objectContaining({ code: 'FORMAT', part }))
})

test.each(vectors.stops)('what a mark stops: $name', ({ text, markOffset, topicId, offset, dueAt, isStopped }) => {
  const mark = markIn({ value: Buffer.from(text), offset: BigInt(markOffset) }, topicId)
  expect(covers(mark, { offset: Number(offset), dueAt: Number(dueAt) })).toBe(isStopped)
})

test.each(vectors.times)('the time of a timer: $name', ({ key: text, appendTime, dueAt }) => {
  const [key, offsets] = [Buffer.from(text), new KeyOffsets(1)]
  const sources = { offsets: () => offsets, openBatches: () => [], settled: async () => {}, misplaced: () => {} }
  const pending = new Inbox({
    fleet,
    partition: 0,
    partitionCount: 1,
    isReplaced: () => false,
    changed() {},
    ...sources,
  })
  const batch = { transactional: true, producerId: 1n, producerEpoch: 0, leaderEpoch: 0, receivedAt: 0 }
  offsets.set(key, 7)
  pending.take(key, { ...batch, appendTime: BigInt(appendTime), offset: 7n, key, value: key, headers: [] }, undefined)
  expect([...pending.admitDue(Number(dueAt) - 1)]).toEqual([])
  expect([...pending.admitDue(Number(dueAt))]).toEqual(['acme'])
})

describe('the owner of a log', () => {
  useCluster()

  const setBrokerTime = (time: string): void => cluster.setBrokerClock(1, Number(time) - clock.wallNow())

  test.each(vectors.logs)('$name', async ({ partitions, records, now, received, left }) => {
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    cluster.createTopic(stateTopic, { partitions, configs })
    await overwrite(placementKey, placementValue, 0)
    await overwrite(partitionsKey, encodeLayout({ partitions, isByPartition: true }), 0)
    for (const [partition, appendTime, key, value] of records) {
      setBrokerTime(appendTime)
      await overwrite(key, value, partition)
    }
    setBrokerTime(now)
    await receiving('a', {
      partitions,
      receive(state, body) {
        state.more = [state.more ?? [], [body]].flat()
      },
    })
    await clock.advance(2_000)
    const states = cluster.committed(stateTopic).filter(({ key }) => !String(key).startsWith('/'))
    const newest = new Map(states.map(({ key, value }) => [String(key), JSON.parse(String(value))?.more]))
    expect(Object.fromEntries(newest)).toEqual(received)
    expect((await pendingKeys()).toSorted()).toEqual(left)
  })
})

test.each(vectors.attempts)('the attempts "$name"', ({ key, fields, text }) => {
  const message = { afterMs: 600_000, id: 'a', entity: 'eu/acme' as EntityName }
  expect([encodeAttemptsKey(message), parseAttemptsKey(fleet, Buffer.from(key))]).toEqual([key, message])
  expect(parseMessageKey(fleet, Buffer.from(key))).toBeUndefined()
  expect([encodeAttempts(fields), decodeAttempts(Buffer.from(text))]).toEqual([text, fields])
  expect(attemptsIn(Buffer.from(text.replace('"caused":', '"caused":-1')))).toBe(noAttempts)
})

test.each(vectors.invalidPolicies)('attempts with the policy "$name" count as no record', ({ text }) => {
  expect(attemptsIn(Buffer.from(text))).toBe(noAttempts)
})
