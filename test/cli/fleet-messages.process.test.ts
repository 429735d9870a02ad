/** `mandate fleet messages` and `discard` on a dev broker. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { eventually } from '../support/eventually.js'
import { kafkaAt } from '../support/kafkajs.js'
import { endRunningAfterEach, mandate } from './mandate.js'

let broker: DevBroker
let client: CoordinationClient

const run = (typed: string) => mandate(['fleet', ...typed.split(' '), '-b', broker.bootstrap.join()])

beforeAll(async () => {
  broker = await startDevBroker()
  client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), memberId: 'pod' })
  await client.prepareTopic({ durable: ['accounts', 'odd'], statePartitions: 1, placement: 'partition' })
})

afterAll(async () => {
  await client?.close()
  await broker?.close()
})
endRunningAfterEach()

test('names a stuck entity, whose later messages go on after a discard', async () => {
  const received: unknown[] = []
  const receive = (_: object, body: unknown): void => {
    if (body === 'bad') throw new Error('Broken')
    received.push(body)
  }
  const durable = { initial: () => ({}), partitions: 1, receive }
  const fleet = new Fleet({ client, name: 'accounts', placement: 'partition', durable })
  await fleet.join()
  await using payer = await fleet.open('payer')
  const timer = fleet.message('calm', { at: 1 }, { afterMs: 3_600_000 })
  await payer.update((_, turn) => turn.send([timer, fleet.message('acme', 'bad'), fleet.message('acme', 'good')]))

  const { stdout, stderr } = await run('messages accounts')
  const listed = JSON.parse(stdout)
  const { id, sentAt } = listed.messages[0]
  const common = { sentAt, sender: 'accounts/payer', isDiscardRequested: false }
  expect(listed).toEqual({
    schemaVersion: 1,
    fleet: 'accounts',
    total: 3,
    messages: [
      { ...common, id, entity: 'acme', dueAt: sentAt, body: '"bad"' },
      { ...common, id: expect.any(String), entity: 'calm', dueAt: sentAt + 3_600_000, body: '{"at":1}' },
    ],
  })
  expect(stderr).toContain('2 of 3 pending messages')

  const request = { schemaVersion: 1, fleet: 'accounts', request: 'discard', entity: 'acme', id }
  expect(JSON.parse((await run(`discard accounts acme ${id}`)).stdout)).toEqual(request)
  await eventually(async () => expect(await fleet.messages('acme')).toMatchObject({ total: 0 }))
  expect(received).toEqual(['good'])
  const again = await run(`discard accounts acme ${id}`)
  expect(again).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining(`No message '${id}' is pending`) })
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
  const asked = await run(`discard odd ${entity} binary -o table`)
  expect(asked.stdout).toBe('The owner of e\\u{9b}2J was asked to discard the message binary.\n')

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

test.each([
  ['messages accounts nobody -o table', { code: 0, stdout: 'No message is pending.\n' }],
  ['messages tenants', { code: 8, stderr: expect.stringContaining('"tenants" is not durable') }],
  ['messages accounts /@state/0', { code: 2, stderr: expect.stringContaining('slash') }],
])('fleet %s', async (typed, outcome) => {
  expect(await run(typed)).toMatchObject(outcome)
})
