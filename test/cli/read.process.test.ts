/** `mandate read` on a dev broker. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type Kafka, type Message, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { kafkaAt } from '../support/kafkajs.js'
import { bareEnvironment, endRunningAfterEach, mandate, program, startMandate } from './mandate.js'

let broker: DevBroker
let kafka: Kafka
let term: string

const words = (...typed: readonly string[]): string[] => ['read', ...typed, '-b', broker.bootstrap.join()]

async function read(...typed: readonly string[]): Promise<readonly Record<string, unknown>[]> {
  const { code, stdout, stderr } = await mandate(words(...typed))
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
}

async function produce(topic: string, messages: Message[]): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages })
  await producer.disconnect()
}

beforeAll(async () => {
  broker = await startDevBroker()
  kafka = kafkaAt(broker.bootstrap)
  broker.cluster.createTopic('commands', { partitions: 2 })
  const client = new CoordinationClient({ kafka, topic: 'roles' })
  const leadership = await client.acquire('valves')
  term = String(leadership.term)
  await leadership.send({ topic: 'commands', messages: [{ partition: 0, key: 'a', value: 'open', timestamp: '1000' }] })
  const aborted = leadership.transact(async (transaction) => {
    await transaction.send({ topic: 'commands', messages: [{ partition: 0, value: 'aborted' }] })
    throw new Error('abort')
  })
  await expect(aborted).rejects.toThrow('abort')
  await client.close()
  await produce('commands', [
    { partition: 1, value: '\ufeffä\u001b[2J\n\\N', timestamp: '2000' },
    { partition: 1, key: Buffer.of(0xff, 0x41, 0x5c, 0), value: null, timestamp: '3000' },
  ])
})

afterAll(() => broker?.close())
endRunningAfterEach()

test('prints each committed record with its stamp and all its bytes, and makes no topic', async () => {
  const lines = (await read('commands')).toSorted((a, b) => Number(a.timestamp) - Number(b.timestamp))
  const common = { schemaVersion: 1, topic: 'commands', partition: 1, offset: '0', role: null, term: null, headers: {} }
  const headers = {
    'mandate-role': 'valves',
    'mandate-term': term,
    'mandate-token': expect.stringMatching(/^\d+:\d+$/),
  }
  expect(lines).toEqual([
    { ...common, partition: 0, timestamp: 1_000, role: 'valves', term, key: 'a', value: 'open', headers },
    { ...common, timestamp: 2_000, key: null, value: '\ufeffä\u001b[2J\n\\N' },
    { ...common, offset: '1', timestamp: 3_000, keyBase64: '/0FcAA==', value: null },
  ])
  const admin = kafka.admin()
  onTestFinished(() => admin.disconnect())
  expect(await admin.listTopics()).not.toContain('__coordination_state')
})

test('prints the headers in JSON, also repeated and binary ones', async () => {
  broker.cluster.createTopic('letters')
  const headers = { error: 'Köln: 503', empty: '', hop: ['a', 'b'], trace: ['a', Buffer.of(0xff)] }
  await produce('letters', [{ value: 'dead', headers }])
  expect((await read('letters')).map(({ headers, headersBase64 }) => [headers, headersBase64])).toEqual([
    [{ error: 'Köln: 503', empty: '', hop: ['a', 'b'] }, { trace: ['YQ==', '/w=='] }],
  ])
})

test('prints one line of text for each record, without control characters', async () => {
  const { stdout } = await mandate(words('commands', '-o', 'table'))
  expect(stdout.trimEnd().split('\n').toSorted()).toEqual([
    `0:0\tvalves term ${term}\ta\topen`,
    '1:0\tunstamped\t\\N\t\\u{feff}ä\\u{1b}[2J\\u{a}\\\\N',
    '1:1\tunstamped\t\\xffA\\x5c\\x00\t\\N',
  ])
})

test.each([
  ['--partition 1', [2_000, 3_000]],
  ['--partition 1 --limit 1 --follow', [2_000]],
  ['--partition 1 --from 0', [2_000, 3_000]],
  ['--partition 1 --from 1970-01-01T01:00:02.500+01:00', [3_000]],
])('%s chooses records', async (flags, timestamps) => {
  expect((await read('commands', ...flags.split(' '))).map(({ timestamp }) => timestamp)).toEqual(timestamps)
})

test('--from takes a small number as a time, with a warning', async () => {
  const { code, stdout, stderr } = await mandate(words('commands', '--partition', '1', '--from', '2500'))
  expect({ code, timestamp: JSON.parse(stdout).timestamp }).toEqual({ code: 0, timestamp: 3_000 })
  expect(stderr).toContain('from is 2500, which is taken as milliseconds')
})

test.each([
  ['missing', 7, "'missing'"],
  ['commands --from yesterday', 2, 'earliest, latest'],
  ['commands --from 2026-01-01T10:00', 2, 'earliest, latest'],
  ['commands --from 2026-02-30', 2, 'earliest, latest'],
  ['commands --from latest', 2, '--follow'],
  ['commands --limit 0', 2, '--limit'],
])('%s ends with %i', async (typed, code, message) => {
  const finished = await mandate(words(...typed.split(' ')))
  expect(finished).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(message) })
})

test('--follow prints later records, and ends with 0 when its reader has gone', async () => {
  broker.cluster.createTopic('followed')
  await produce('followed', [{ value: 'first' }])
  const running = startMandate(words('followed', '--follow'))
  await running.line((line) => line.includes('first'))
  await produce('followed', [{ value: 'second' }])
  await running.line((line) => line.includes('second'))
  running.process.stdout?.destroy()
  await produce('followed', [{ value: 'third' }])
  expect(await running.finished).toMatchObject({ code: 0, stderr: '' })
})

test('prints a topic whose output is larger than its heap', async () => {
  broker.cluster.createTopic('large')
  // Each zero byte is six characters of JSON, so the output has 120 MB.
  const messages = Array.from({ length: 50 }, () => ({ value: Buffer.alloc(10_000) }))
  for (let batch = 0; batch < 40; batch++) await produce('large', messages)
  const child = spawn(process.execPath, ['--max-old-space-size=64', program, ...words('large')], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: bareEnvironment(),
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  let lines = 0
  for await (const chunk of child.stdout.setEncoding('latin1')) lines += chunk.split('\n').length - 1
  expect([await closed, lines]).toEqual([[0, null], 2_000])
})
