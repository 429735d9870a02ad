/** Named timers and shapes, against their golden vectors. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { encodeAttemptsKey, parseAttemptsKey } from '../../src/format/fleet/attempts.js'
import { encodeDiscardKey, parseMessageKey } from '../../src/format/fleet/message.js'
import { type EntityName, parseFleetName } from '../../src/format/fleet/names.js'
import {
  decodeStateHeader,
  encodeLayout,
  partitionsKey,
  placementKey,
  placementValue,
  shapeIn,
  stateHeaderFor,
} from '../../src/format/fleet/state.js'
import {
  decodeTimers,
  encodeTimers,
  entityBytesOfTimers,
  keyOfTimer,
  outlineOfTimers,
  parseTimersKey,
  type StoredTimer,
  timersKey,
} from '../../src/format/fleet/timers.js'
import { keyPartition } from '../../src/format/partition.js'
import { overwrite, stateTopic, stored } from '../fleet/durable/wallets.js'
import { notesAfter, pendingKeys, receiving } from '../fleet/messages/inboxes.js'
import { clock, cluster, useCluster, withOrders } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'

type Named<Fields> = readonly (Fields & { name: string })[]

const vectors: {
  keys: Named<
    { entity: EntityName; partitions: number; partition: number } & Record<'key' | 'discard' | 'attempts', string>
  >
  ignored: Named<{ hex: string }>
  values: Named<{ timers: StoredTimer[]; text: string }>
  accepted: Named<{ timers: StoredTimer[]; text: string }>
  invalid: Named<{ text: string; part: string }>
  logs: Named<{
    records: [string, string | null][]
    appendTime: number
    now: number
    received: string[]
    left: unknown
  }>
  shapes: Named<{ shape: number; text: string; withIds: string }>
  invalidShapes: Named<{ text: string; part: string }>
} = JSON.parse(readFileSync(projectPath('golden-vectors', 'timers-v0', 'vectors.json'), 'utf8'))

const fleet = parseFleetName('accounts')
const refusal = (part: string): unknown => expect.objectContaining({ code: 'FORMAT', part })

test.each(vectors.keys)('the keys: $name', ({ entity, key, partitions, partition, discard, attempts }) => {
  const timer = keyOfTimer(entity, 'a1')
  expect([timersKey(entity), encodeDiscardKey(timer), encodeAttemptsKey(timer)]).toEqual([key, discard, attempts])
  expect(parseTimersKey(fleet, Buffer.from(key))).toBe(entity)
  expect(parseMessageKey(fleet, Buffer.from(discard))).toEqual({ ...timer, isDiscard: true })
  expect(parseAttemptsKey(fleet, Buffer.from(attempts))).toEqual(timer)
  expect(parseMessageKey(fleet, Buffer.from(discard.replace('/d/', '/m/')))).toBeUndefined()
  expect(keyPartition(entityBytesOfTimers(Buffer.from(key)), partitions)).toBe(partition)
})

test.each(vectors.ignored)('the ignored key: $name', ({ hex }) => {
  expect(parseTimersKey(fleet, Buffer.from(hex, 'hex'))).toBeUndefined()
})

test.each(vectors.values)('the value: $name', ({ timers, text }) => {
  expect([encodeTimers(timers), decodeTimers(Buffer.from(text))]).toEqual([text, timers])
})

test.each(vectors.accepted)('the value of another writer: $name', ({ timers, text }) => {
  expect(decodeTimers(Buffer.from(text))).toEqual(timers)
})

test.each([...vectors.values, ...vectors.accepted])('the outline: $name', ({ timers, text }) => {
  expect(outlineOfTimers(Buffer.from(text), 7)).toEqual({ count: timers.length, dueAt: timers[0]?.dueAt })
})

test.each(vectors.invalid)('the invalid value: $name', ({ text, part }) => {
  expect(() => decodeTimers(Buffer.from(text))).toThrow(refusal(part))
})

test.each(vectors.shapes)('the shape: $name', ({ shape, text, withIds }) => {
  const header = { shape, first: 1, next: 3, ids: [{ id: 'a', ageMs: 0, answer: undefined }] }
  expect(stateHeaderFor({ shape, first: 0, next: 0, ids: [], clocks: { member: 1, broker: 1 } })).toBe(text)
  expect([stateHeaderFor(header), decodeStateHeader(Buffer.from(withIds))]).toEqual([withIds, header])
  expect(shapeIn(Buffer.from(text))).toBe(shape)
})

test.each(vectors.invalidShapes)('the invalid shape: $name', ({ text, part }) => {
  expect(() => shapeIn(Buffer.from(text))).toThrow(refusal(part))
})

describe('the owner of a log', () => {
  useCluster(withOrders)

  test.each(vectors.logs)('$name', async ({ records, appendTime, now, received, left }) => {
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    cluster.createTopic(stateTopic, { partitions: 1, configs })
    await overwrite(placementKey, placementValue, 0)
    await overwrite(partitionsKey, encodeLayout({ partitions: 1, isByPartition: true }), 0)
    for (const [key, value] of records) {
      cluster.setBrokerClock(1, appendTime - clock.wallNow())
      await overwrite(key, value, 0)
    }
    cluster.setBrokerClock(1, now - clock.wallNow())
    await receiving('a', { partitions: 1 })
    expect(await notesAfter(2_000)).toEqual(received.map((body) => `acme:${body}`))
    expect([(await stored()).get('/t/acme') ?? null, await pendingKeys()]).toEqual([left, []])
  })
})
