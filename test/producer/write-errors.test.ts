/** The error of a failed write names the thing, its value and the way out, and `health` names writes that keep failing. */
import { beforeEach, expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { clock, cluster, failure, newClient, record, useCluster } from '../support/memory.js'

useCluster({ topics: ['audit'] })

let client: CoordinationClient
let leadership: Leadership

beforeEach(async () => {
  cluster.createTopic('orders', { partitions: 3 })
  client = newClient({ leaseMs: 3_000 })
  leadership = await clock.settle(client.acquire('pump'))
})

const to = (...partitions: number[]) => ({
  topic: 'orders',
  messages: partitions.map((partition) => ({ value: 'x', partition })),
})
const offsets = { consumerGroupId: 'g', topics: [{ topic: 'orders', partitions: [{ partition: 2, offset: '1' }] }] }
const toAudit = { topic: 'audit', messages: [{ value: 'x' }] }

test('a bad field of a record is named with its value and with what is wanted', async () => {
  const second = (fields: object) => ({ topic: 'orders', messages: [{ value: 'x' }, { value: 'x', ...fields }] })
  const transferred = new Uint8Array(1)
  structuredClone(transferred.buffer, { transfer: [transferred.buffer] })
  const cases: [unknown, string, RegExp][] = [
    [5, 'record', /is 5, wanted an object/],
    [{ topic: 'a b', messages: [] }, 'topic', /"a b", wanted 1 to 249 characters/],
    [[toAudit, { topic: 'a b', messages: [] }], 'records[1].topic', /^records\[1]: topic is "a b"/],
    [{ topic: 'orders', messages: 5 }, 'messages', /is 5, wanted a list/],
    [{ topic: 'orders', messages: 5, codec: { encode: String } }, 'messages', /is 5, wanted a list/],
    [{ ...toAudit, codec: null }, 'codec', /is null, wanted an object with encode/],
    [{ ...toAudit, topic: '__coordination_state' }, 'topic', /'__coordination_state' is the coord.* another topic/],
    [{ ...toAudit, topic: '__coordination_notes' }, 'topic', /'__coordination_notes' is a coord/],
    [second({ partition: -1 }), 'messages[1].partition', /is -1, wanted a whole number/],
    [second({ value: 5 }), 'messages[1].value', /is 5, wanted text, bytes or null/],
    [second({ key: transferred }), 'messages[1].key', /not transferred/],
    [second({ headers: 5 }), 'messages[1].headers', /is 5, wanted an object of names/],
    [second({ headers: { a: 5 } }), 'messages[1].headers.a', /is 5/],
    [second({ timestamp: 1.5 }), 'messages[1].timestamp', /is 1.5, wanted whole milliseconds/],
    [second({ timestamp: '2024-01' }), 'messages[1].timestamp', /"2024-01", wanted a whole number/],
    [second({ timestamp: '-1h' }), 'messages[1].timestamp', /"-1h"/],
    [second({ heders: {} }), 'heders', /heders in messages\[1]. Did you mean headers/],
  ]
  // Twice in a row, because a name that was refused must not be remembered as checked.
  for (const [records, option, words] of cases.flatMap((one) => [one, one])) {
    expect(await failure(leadership.send(records as never))).toMatchObject({
      code: 'CONFIG',
      option,
      message: expect.stringMatching(words),
    })
  }
})

test('a bad field of the offsets is named with its value and with what is wanted', async () => {
  const topic = (fields: object) => ({ topics: [...offsets.topics, { topic: 'in', partitions: [], ...fields }] })
  const partition = (fields: object) =>
    topic({ partitions: [{ partition: '12', offset: 0n, metadata: null, ...fields }] })
  const cases: [object, RegExp][] = [
    [{ group: 'g' }, /field group in offsets/],
    [{ consumerGroupId: 5 }, /^consumerGroupId is 5, wanted the name/],
    [{ topics: 5 }, /^topics is 5, wanted a list/],
    [topic({ offset: 1 }), /field offset in topics\[1]/],
    [topic({ topic: 'a b' }), /^topic is "a b", wanted the name/],
    [topic({}), /^partitions of in is an empty list, wanted .* at least one/],
    [partition({ epoch: 1 }), /field epoch in a partition of in/],
    [partition({ partition: '1e1' }), /^partition of in is "1e1", wanted a whole number/],
    [partition({ metadata: 5 }), /^metadata of in-12 is 5, wanted text or null/],
    [partition({ offset: -1n }), /^offset of in-12 is -1n, wanted a whole number/],
    [partition({ offset: 2n ** 63n }), /^offset of in-12 is 9223372036854775808n/],
    [partition({ offset: '1x' }), /^offset of in-12 is "1x"/],
  ]
  for (const [fields, words] of cases) {
    expect(await failure(leadership.send([], { offsets: { ...offsets, ...fields } }))).toMatchObject({
      code: 'CONFIG',
      message: expect.stringMatching(words),
    })
  }
})

test('a partition that the topic lacks is named beside their number', async () => {
  await clock.settle(leadership.send(to(0)))
  expect(await failure(leadership.send([to(1), to(0, 5, 1)]))).toMatchObject({
    code: 'REFUSED',
    partition: 5,
    message: expect.stringMatching(/'orders' has 3 partitions, there is no partition 5; .* from 0/),
  })
})

const large = 'private'.repeat(200_000)

test.each([
  ['text', 'order-7\n', 'order-7\n'],
  ['a long text', `a${'😀'.repeat(300)}`, `a${'😀'.repeat(199)}`],
  ['bytes', Buffer.from([0xff, 0]), '0xff00'],
  ['nothing', null, undefined],
])('a refused record is named by its index, and by its key of %s', async (_, given, key) => {
  const records = [
    toAudit,
    { topic: 'orders', messages: [{ value: 'x' }, { key: given, value: large }, { value: 'x' }] },
  ]
  const neighbour = leadership.send(to(0, 1, 2))
  const errors = [
    await failure(leadership.send(records)),
    await failure(leadership.transact((one) => Promise.all([one.send(to(0, 1, 2)), one.send(records)]))),
  ]
  await neighbour
  for (const error of errors) {
    expect(error).toMatchObject({
      code: 'REFUSED',
      index: 2,
      message: expect.stringContaining('(index 2 of its send)'),
    })
    expect(Object(error).key).toBe(key)
    expect(JSON.stringify(error)).not.toContain('private')
  }
})

test('calls that share a batch each get the index of their own refused record', async () => {
  cluster.createTopic('table', { configs: { 'cleanup.policy': 'compact' } })
  const send = (...keys: (string | null)[]) =>
    leadership.send({ topic: 'table', messages: keys.map((key) => ({ key, value: 'x' })) }).catch(({ index }) => index)
  expect(await clock.settle(Promise.all([send('a', 'b', null), send('c', null, null)]))).toEqual([2, 1])
})

test('health leaves out the key of a refused record', async () => {
  const write = () => leadership.send({ topic: 'orders', messages: [{ key: 'ann@example.com', value: large }] })
  expect(await problemAfterRepeating(write)).toContain('(index 0 of its send)')
  expect(JSON.stringify(client.health())).not.toContain('ann@')
})

test.each([
  [
    'Produce',
    87,
    /refused a record for orders-1 \(index 0 of its send\): .*INVALID_RECORD.*; check that the topic exists/,
    { partition: 1 },
  ],
  ['AddPartitionsToTxn', 29, /a record for orders-1: .*Write/, { partition: 1, cause: { code: 'UNAUTHORIZED' } }],
  ['TxnOffsetCommit', 12, /group 'g' was to commit for orders-2: [^;]*\(12\)$/, { partition: 2 }],
  ['TxnOffsetCommit', 29, /group 'g' .* orders-2: .*Read/, { partition: 2, cause: { code: 'UNAUTHORIZED' } }],
] as const)('a refusal of %s with code %i says what was refused, and why', async (api, kafkaCode, words, fields) => {
  cluster.rule({ api }, { do: 'answer', errorCode: kafkaCode })
  expect(await failure(leadership.send(to(1), { offsets }))).toMatchObject({
    code: 'REFUSED',
    topic: 'orders',
    kafkaCode,
    message: expect.stringMatching(words),
    ...fields,
  })
})

test.each([
  ['the group', 'AddOffsetsToTxn', 30],
  ['the transactional id', 'AddPartitionsToTxn', 53],
] as const)('a missing permission for %s is UNAUTHORIZED', async (_, api, errorCode) => {
  cluster.rule({ api }, { do: 'answer', errorCode })
  expect(await failure(leadership.send(to(1), { offsets }))).toMatchObject({ code: 'UNAUTHORIZED' })
})

test('a refused send whose abort is fenced is FENCED', async () => {
  cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 87 })
  cluster.rule({ api: 'EndTxn' }, { do: 'answer', errorCode: 90 })
  expect(await failure(leadership.send(to(1)))).toMatchObject({ code: 'FENCED' })
})

test('a send that runs out of time is advised to send less only if it is large and can be split', async () => {
  const when = ({ request }: { readonly request: object }): boolean =>
    JSON.stringify(Reflect.get(request, 'topics')).includes('orders')
  cluster.rule({ api: 'AddPartitionsToTxn', when, times: 1_000 }, { do: 'answer', errorCode: 14 })
  const split = /'pump' was aborted: .+; it had 2333 ms, so send less in one call, or raise leaseMs; also check/
  const check = /'pump' was aborted: .+; it had 2333 ms, so check that the brokers .*, or raise leaseMs$/
  for (const [sizes, words] of [
    [[40_000, 40_000], split],
    [[80_000], check],
    [[1, 1], check],
  ] as const) {
    await clock.settle(leadership.renew())
    const messages = sizes.map((size) => ({ value: Buffer.alloc(size) }))
    expect(await failure(leadership.send({ topic: 'orders', messages }))).toMatchObject({
      code: 'TRANSACTION_ABORTED',
      role: 'pump',
      message: expect.stringMatching(words),
      cause: expect.any(Error),
    })
  }
})

async function problemAfterRepeating(write: () => Promise<unknown>): Promise<string | undefined> {
  for (let round = 0; round < 4; round++) {
    expect(await failure(write())).toBeInstanceOf(Error)
    await clock.settle(leadership.send(toAudit))
    await clock.advance(3_000)
  }
  return client.health().roles[0]?.problem
}

test.each<[string, () => Promise<unknown>]>([
  ["sends to 'orders'", () => leadership.send([to(0), to(1)], { offsets })],
  ["sends to 'audit' and 'orders'", () => leadership.send([toAudit, to(0), toAudit], { offsets })],
  ['sends without records', () => leadership.send([], { offsets })],
  ['transactions', () => leadership.transact((transaction) => transaction.sendOffsets(offsets))],
])('health names %s that keep failing', async (subject, write) => {
  cluster.rule({ api: 'TxnOffsetCommit', times: 100 }, { do: 'answer', errorCode: 12 })
  expect(await problemAfterRepeating(write)).toContain(`${subject} have failed for 12000 ms: The broker refused`)
})

test.each<[string, () => Promise<unknown>]>([
  ['throws its own error', () => leadership.transact(() => Promise.reject(new Error('never mind')))],
  ['sends a bad record', () => leadership.transact((transaction) => transaction.send({ ...record('x'), topic: '' }))],
])('health stays good while a callback %s', async (_, write) => {
  expect(await problemAfterRepeating(write)).toBeUndefined()
})
