/** `mandate init --durable` and `mandate fleet state` on a dev broker. kafkajs's partitioner places the plain records. */

import { createHash } from 'node:crypto'
import { type Kafka, type Message, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { kafkaAt } from '../support/kafkajs.js'
import { endRunningAfterEach, mandate, startMandate } from './mandate.js'

const topic = '__coordination_fleet-accounts'
let broker: DevBroker
let kafka: Kafka

const run = (typed: string) => mandate([...typed.split(' '), '-b', broker.bootstrap.join()])

async function stateOf(operands: string, code = 0): Promise<Record<string, unknown>> {
  const finished = await run(`fleet state ${operands}`)
  expect(finished).toMatchObject({ code })
  return JSON.parse(finished.stdout)
}

async function produce(to: string, messages: Message[]): Promise<number | undefined> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const [written] = await producer.send({ topic: to, messages })
  await producer.disconnect()
  return written?.partition
}

beforeAll(async () => {
  broker = await startDevBroker()
  kafka = kafkaAt(broker.bootstrap)
  const { stdout } = await run('init --durable accounts --durable carts --state-partitions 5')
  expect(JSON.parse(stdout)).toMatchObject({
    fleetTopic: '__coordination_fleet',
    stateTopics: [{ fleet: 'accounts', topic, partitions: 5 }, { fleet: 'carts' }],
  })
})

afterAll(() => broker?.close())
endRunningAfterEach()

test('prints the newest state that a member committed, with its term and its ids', async () => {
  await using client = new CoordinationClient({ kafka, createTopic: false })
  const fleet = new Fleet({ client, name: 'accounts', durable: { initial: () => ({ balance: 0 }) } })
  await fleet.join()
  await using acme = await fleet.open('acme')
  await acme.update((state) => String(++state.balance).repeat(600), { id: 'long' })
  await acme.update((state) => ++state.balance, { id: 'short' })
  const printed = await stateOf('accounts acme')
  const last = broker.cluster.committed(topic).findLast(({ key }) => String(key) === 'acme')
  expect(printed).toEqual({
    schemaVersion: 1,
    fleet: 'accounts',
    entity: 'acme',
    topic,
    partition: last?.partition,
    offset: String(last?.offset),
    timestamp: expect.any(Number),
    term: String(acme.term),
    idRecords: 1,
    headerIds: 1,
    digest: createHash('sha256').update('{"balance":2}').digest('hex').slice(0, 32),
    state: '{"balance":2}',
  })
})

test('keeps every byte, and lets none control a terminal', async () => {
  const value = '{ "big": 9223372036854775807,\n"text": "\u009b2J\u202e" }'
  const partition = await produce(topic, [{ key: 'odd', value, headers: { 'mandate-ids': 'no JSON' } }])
  await produce(topic, [{ key: 'binary', value: Buffer.of(0xff, 0x1b) }])
  expect(await stateOf('accounts odd')).toMatchObject({ partition, term: null, headerIds: null, state: value })
  expect(await stateOf('accounts binary')).toMatchObject({ idRecords: 0, stateBase64: '/xs=' })
  const { stdout } = await run('fleet state accounts odd -o table')
  expect(stdout).toContain('\n{ "big": 9223372036854775807,\\u{a}"text": "\\u{9b}2J\\u{202e}" }\n')
})

test('places the key by the stored count, and takes a tombstone for no state', async () => {
  const grown = '__coordination_fleet-grown'
  broker.cluster.createTopic(grown, { partitions: 7 })
  await produce(grown, [
    { partition: 0, key: '/partitions', value: '{"version":0,"partitions":1}' },
    { partition: 0, key: 'acme', value: '{}' },
    { partition: 0, key: 'gone', value: '{}' },
    { partition: 0, key: 'gone', value: null },
  ])
  expect(await produce(grown, [{ key: 'acme', value: 'misplaced' }])).not.toBe(0)
  expect(await stateOf('grown acme')).toMatchObject({ partition: 0, state: '{}' })
  expect(await stateOf('grown gone', 3)).toMatchObject({ state: null })
})

test('waits for an open transaction until its time is over, and never prints an aborted record', async () => {
  const carts = '__coordination_fleet-carts'
  await produce(carts, [{ key: 'acme', value: 'committed' }])
  const producer = kafka.producer({ transactionalId: 'other', createPartitioner: Partitioners.DefaultPartitioner })
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: carts, messages: [{ key: 'acme', value: 'aborted' }] })
  expect(await run('fleet state carts acme --timeout-ms 500')).toMatchObject({ code: 6, stdout: '' })
  expect(await run('fleet state carts --timeout-ms 500')).toMatchObject({ code: 6, stdout: '' })
  await transaction.abort()
  expect(await stateOf('carts acme')).toMatchObject({ state: 'committed' })
})

test('lists the entities with a prefix as it prints one, and lets no name control a terminal', async () => {
  const odd = 'eu-\u009b2J\t'
  await produce(topic, [
    { key: odd, value: 'old' },
    { key: odd, value: 'no\nJSON' },
    { key: 'eu-gone', value: '{}' },
    { key: 'eu-gone', value: null },
    { key: 'us-1', value: '{}' },
  ])
  const [json, text] = await Promise.all([
    run('fleet state accounts --prefix eu-'),
    run('fleet state accounts --prefix eu- -o table'),
  ])
  expect(json.stdout).toMatch(/^[ -~]+\n$/)
  expect(JSON.parse(json.stdout)).toEqual(await stateOf(`accounts ${odd}`))
  expect(text).toMatchObject({ code: 0, stdout: 'eu-\\u{9b}2J\\u{9}\tno\\u{a}JSON\n' })
})

test('a list ends with 0 when its reader goes away', async () => {
  const many = '__coordination_fleet-many'
  broker.cluster.createTopic(many)
  const messages = Array.from({ length: 600 }, (_, index) => ({ key: `e${index}`, value: 'x'.repeat(1_000) }))
  await produce(many, [{ key: '/partitions', value: '{"version":0,"partitions":1}' }, ...messages])
  const listing = startMandate(['fleet', 'state', 'many', '-b', broker.bootstrap.join()])
  await listing.line((line) => line.includes('"entity":"e0"'))
  listing.process.stdout?.destroy()
  const { code, stdout, stderr } = await listing.finished
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(stdout).not.toContain('"e599"')
})

test.each([
  ['fleet state tenants', 8, '"tenants" has no stored state'],
  ['fleet state accounts acme --prefix a', 2, '--prefix'],
  ['fleet state accounts nobody', 3, '"nobody" has no state'],
  ['fleet state tenants acme', 8, '"tenants" has no stored state'],
  ['fleet state accounts /partitions', 2, 'slash'],
  ['init --state-partitions 4', 2, 'needs --durable'],
  ['init --placement partition', 2, 'needs --durable'],
])('%s ends with %i', async (typed, code, message) => {
  expect(await run(typed)).toMatchObject({ code, stderr: expect.stringContaining(message) })
})

test('init makes a topic that is owned by partition, and it and doctor say so', async () => {
  expect(JSON.parse((await run('init --durable seats --placement partition')).stdout)).toMatchObject({
    stateTopics: [{ fleet: 'seats', ownedBy: 'partition' }],
  })
  const { stdout } = await run('init --durable seats --durable accounts -o table')
  expect(stdout).toMatch(/'seats'.*owned by partition.*'accounts'.*owned by entity/)
  const refused = await run('init --durable accounts --placement partition')
  expect(refused).toMatchObject({ code: 8, stderr: expect.stringContaining('is owned by entity') })
  const checked = await run('doctor -o table')
  expect(checked.stdout.match(/\S+ is owned by partition/g)).toEqual([
    "'__coordination_fleet-seats' is owned by partition",
  ])
})

test('init prints what is there, and no procedure for a disaster', async () => {
  expect((await run('init -o table')).stdout).toMatch(/^Topic '\w+' is ready[^\n]*\n$/)
})

test('forget tells how to erase an entity, and fails if the name is that of one', async () => {
  expect(await run('forget accounts/erika')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('mandate fleet forget accounts ENTITY'),
  })
  for (const role of ['erika', 'reports/daily']) {
    expect(await run(`forget ${role}`)).toMatchObject({ code: 0, stderr: expect.stringContaining('fleet forget') })
  }
})
