/** `mandate fleet messages` and `discard` on a dev broker. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { Fleet } from '../../src/fleet/index.js'
import { keyPartition } from '../../src/format/partition.js'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { storeStoppedMessage } from '../fleet/messages/stopped.js'
import { eventually } from '../support/eventually.js'
import { kafkaAt } from '../support/kafkajs.js'
import { silentLogger } from '../support/logger.js'
import { endRunningAfterEach, mandate } from './mandate.js'

let broker: DevBroker
let client: CoordinationClient

const run = (typed: string) => mandate(['fleet', ...typed.split(' '), '-b', broker.bootstrap.join()])

beforeAll(async () => {
  broker = await startDevBroker()
  client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), memberId: 'pod', logger: silentLogger })
  await client.prepareTopic({ durable: ['accounts', 'odd', 'orders'], statePartitions: 1, placement: 'partition' })
})

afterAll(async () => {
  await client?.close()
  await broker?.close()
})
endRunningAfterEach()

test('names a stuck entity, whose later messages go on after a discard', async () => {
  const received: unknown[] = []
  const error = 'Broken \u001b[2J'
  const receive = (_: object, body: unknown): void => {
    if (body === 'bad') throw new Error(error)
    received.push(body)
  }
  const durable = { initial: () => ({}), partitions: 1, receive }
  const fleet = new Fleet({ client, name: 'accounts', placement: 'partition', durable })
  await fleet.join()
  await using payer = await fleet.open('payer')
  const timer = fleet.message('calm', { at: 1 }, { afterMs: 3_600_000 })
  await payer.update((_, turn) => turn.send([timer, fleet.message('acme', 'bad'), fleet.message('acme', 'good')]))
  await eventually(async () => expect(await fleet.backlog()).toMatchObject({ stuck: 1 }))

  const { stdout, stderr } = await run('messages accounts')
  const listed = JSON.parse(stdout)
  const { id, sentAt } = listed.messages[0]
  const common = { sentAt, sender: 'accounts/payer', isDiscardRequested: false }
  expect(listed).toEqual({
    schemaVersion: 1,
    fleet: 'accounts',
    total: 3,
    messages: [
      { ...common, id, entity: 'acme', dueAt: sentAt, body: '"bad"', attempts: expect.any(Number), error },
      { ...common, id: expect.any(String), entity: 'calm', dueAt: sentAt + 3_600_000, body: '{"at":1}' },
    ],
  })
  expect(stderr).toContain('2 of 3 pending messages')

  const line = new RegExp(`The message ${id} to 'acme' has failed \\d+ times: Broken \\\\u\\{1b\\}\\[2J$`, 'm')
  expect(await run('messages accounts -o table')).toMatchObject({ code: 0, stdout: expect.stringMatching(line) })
  const named = new RegExp(`The message ${id} to 'acme' has failed \\d+ times: Error[;\n].*mandate fleet messages`, 's')
  for (const typed of ['show accounts', 'show accounts acme']) {
    expect(await run(`${typed} -o table`)).toMatchObject({ code: 0, stdout: expect.stringMatching(named) })
  }
  expect((await mandate(['doctor', '-o', 'table', '-b', broker.bootstrap.join()])).stdout).toMatch(named)

  const request = { schemaVersion: 1, fleet: 'accounts', request: 'discard', entity: 'acme', id, outcome: 'discarded' }
  expect(JSON.parse((await run(`discard accounts acme ${id} --wait-ms 60000`)).stdout)).toEqual(request)
  await eventually(async () => expect(await fleet.messages('acme')).toMatchObject({ total: 0 }))
  expect(received).toEqual(['good'])
  const again = await run(`discard accounts acme ${id}`)
  expect(again).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining(`No message '${id}' is pending`) })
})

test('shows a held message with its reason and both commands', async () => {
  const [entity, held] = ["O'Neil", 'it has strayed: \u001b[2J']
  const attempts = { version: 0, failures: 1, caused: 1, deaths: 0, unfinished: 0, journal: { calls: [], held } }
  const messages = [
    { key: `/m/0/first/${entity}`, value: '{"version":0,"body":1}' },
    { key: `/a/0/first/${entity}`, value: JSON.stringify(attempts) },
  ]
  await (await client.acquire('shop')).send({ topic: '__coordination_fleet-orders', messages })
  expect(JSON.parse((await run('messages orders')).stdout).messages).toMatchObject([{ id: 'first', held }])
  const { stdout } = await run('messages orders -o table')
  expect(stdout).toContain("The message first to 'O'Neil' is held, because it has strayed: \\u{1b}[2J\n")
  for (const choice of ['keep', 'repeat'])
    expect(stdout).toContain(`\`mandate fleet retry orders 'O'\\''Neil' --inner-calls ${choice}\``)
})

test('lists what cannot be decoded, shortens bodies only in the table, and lets no text control a terminal', async () => {
  const entity = 'e\u009b2J'
  const long = `\u202e${'x'.repeat(100)}`
  const leadership = await client.acquire('feed\u202e')
  const messages = [
    { key: `/m/0/binary/${entity}`, value: Buffer.of(0xff, 0x1b) },
    { key: `/m/0/long/${entity}`, value: JSON.stringify({ version: 0, body: long }) },
  ]
  await leadership.send({ topic: '__coordination_fleet-odd', messages })
  const asked = await run(`discard odd ${entity} binary -o table --wait-ms 100`)
  expect(asked.stdout).toBe('The owner of e\\u{9b}2J was asked to discard the message binary.\n')
  expect(asked).toMatchObject({ code: 4, stderr: expect.stringContaining('The outcome is not known') })

  const [json, table] = await Promise.all([
    run(`messages odd ${entity} -o ndjson`),
    run(`messages odd ${entity} -o table`),
  ])
  expect(json.stdout + table.stdout).toMatch(/^[ -~\n]+$/)
  const lines = json.stdout.trim().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { fleet: 'odd', entity, id: 'binary', body: null, valueBase64: '/xs=', isDiscardRequested: true },
    { id: 'long', body: JSON.stringify(long), sender: leadership.role },
  ])
  expect(table.stderr).toBe('')
  expect(table.stdout.split('\n').slice(1, 3)).toEqual([
    expect.stringMatching(/^e\\u\{9b\}2J +binary .* \d+ s +feed\\u\{202e\} +requested +\(cannot be decoded\)$/),
    expect.stringMatching(/ long .* "\\u\{202e\}x{58}\.\.\.$/),
  ])
})

test.each(['one', 'all'])('says that a message ran while the request to discard %s waited', async (kind) => {
  const { promise: isRequested, resolve } = deferred<void>()
  const durable = { initial: () => ({}), partitions: 1, receive: () => isRequested }
  const fleet = new Fleet({ client, name: `credits-${kind}`, placement: 'partition', durable })
  await fleet.join()
  await (await client.acquire(`creditor-${kind}`)).send(fleet.message('acme', 30))
  const [message] = (await fleet.messages('acme')).messages
  const command = `discard credits-${kind} acme ${kind === 'all' ? '--all' : message?.id} --wait-ms`
  const discarding = run(`${command} 60000`)
  await eventually(async () => expect((await fleet.messages('acme')).messages[0]?.isDiscardRequested).toBe(true))
  expect((await run(`${command} 0`)).code).toBe(4)
  resolve()
  const { code, stdout } = await discarding
  expect([code, JSON.parse(stdout)]).toMatchObject([1, kind === 'all' ? { received: 1 } : { outcome: 'received' }])
})

test('counts and lists the messages that lie in another partition than their entity', async () => {
  await client.prepareTopic({ durable: ['moved'], statePartitions: 2, placement: 'partition' })
  const partition = 1 - keyPartition(Buffer.from('acme'), 2)
  const messages = [{ key: '/m/0/lost/acme', value: '{"version":0,"body":30}', partition }]
  await (await client.acquire('stale')).send({ topic: '__coordination_fleet-moved', messages })
  const [json, table] = await Promise.all([run('messages moved'), run('messages moved -o table')])
  expect(JSON.parse(json.stdout)).toMatchObject({
    total: 0,
    misplacedTotal: 1,
    misplaced: [{ entity: 'acme', id: 'lost', partition, sender: 'stale', body: '30' }],
  })
  expect(table.stdout).toMatch(/^acme +lost +\d .* stale +30$/m)
  expect(table.stderr).toContain('Misplaced messages: 1.')
})

test('lists a stopped message apart, and advises no refund when it is deleted', async () => {
  await storeStoppedMessage(client, 'stale')
  const received: unknown[] = []
  const durable = {
    initial: () => ({}),
    partitions: 1,
    receive: (_: object, body: unknown) => void received.push(body),
  }
  const fleet = new Fleet({ client, name: 'stale', placement: 'partition', durable })
  await fleet.join()
  await eventually(async () => expect(await fleet.backlog()).toMatchObject({ pending: 0, stopped: 1 }))
  const [json, table, shown] = await Promise.all(
    ['messages stale', 'messages stale acme -o table', 'show stale -o table'].map(run),
  )
  const stopped = [{ entity: 'acme', id: 'back', partition: 0, body: '30', isStopped: true }]
  expect(JSON.parse(json?.stdout ?? '')).toMatchObject({ total: 0, messages: [], stoppedTotal: 1, stopped })
  expect(table?.stdout).toMatch(/^Stopped messages:\n.*\nacme +back +0 .* 30$/m)
  for (const text of [table?.stderr, shown?.stdout]) expect(text).toContain('Stopped messages: 1.')
  expect(await run('discard stale acme back --wait-ms 60000 -o table')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('do not compensate for it'),
  })
  expect([await fleet.messages('acme'), received]).toEqual([{ total: 0, messages: [] }, []])
})

test.each([
  ['messages accounts nobody -o table', { code: 0, stdout: 'No message is pending.\n' }],
  ['messages tenants', { code: 8, stderr: expect.stringContaining('"tenants" has no stored state') }],
  ['messages accounts /@state/0', { code: 2, stderr: expect.stringContaining('slash') }],
])('fleet %s', async (typed, outcome) => {
  expect(await run(typed)).toMatchObject(outcome)
})

test('fleet forget erases an entity with its timers and messages, and fails if it knows no outcome', async () => {
  const durable = { initial: () => ({}), partitions: 1, receive: () => undefined, migrations: [(old: object) => old] }
  const fleet = new Fleet({ client, name: 'customers', placement: 'partition', durable })
  await fleet.join()
  await (await fleet.open('erika')).update((_, turn) => {
    turn.setTimer('bill', 1, { afterMs: 3_600_000 })
    turn.send(fleet.message('erika', 2, { afterMs: 7_200_000 }))
  })
  expect((await run('messages customers erika -o table')).stdout).toMatch(/ID +NAME +DUE.*\n.* bill /)
  expect(JSON.parse((await run('state customers erika')).stdout)).toMatchObject({ shape: 1 })
  const erased = await run('forget customers erika --messages --wait-ms 60000')
  expect(erased.code).toBe(0)
  expect(JSON.parse(erased.stdout)).toEqual({
    ...{ schemaVersion: 1, fleet: 'customers', request: 'forget', entity: 'erika', messages: true },
    ...{ outcome: 'erased', lapsesAt: expect.any(Number) },
  })
  expect(await fleet.messages('erika')).toMatchObject({ total: 0 })
  await fleet.leave()
  expect(await run('forget customers erika --wait-ms 100')).toMatchObject({
    code: 4,
    stdout: expect.stringContaining('"unknown"'),
    stderr: expect.stringContaining('The fleet has no member'),
  })
  expect(await run('forget nobody erika')).toMatchObject({
    code: 8,
    stderr: expect.stringContaining('has no stored state'),
  })
})
