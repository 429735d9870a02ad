/** The transfers that a topic feeds, with bad commands among them and a crash in the middle. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { recordOf } from '../../support/input-topic.js'
import { Program } from '../../support/program.js'

const command = (from: unknown, to: unknown, amount: unknown): string => JSON.stringify({ from, to, amount })

const invalid: readonly (string | null)[] = [
  null,
  'null',
  '{',
  '"'.repeat(900_000),
  ...[-5, 0, 1.5, '5', undefined].map((amount) => command('ann', 'bob', amount)),
  ...['', '/ann', 'x'.repeat(900_000), '\ud800', 7, undefined].flatMap((name) => [
    command(name, 'bob', 5),
    command('ann', name, 5),
  ]),
]

test('gives each command one result, and moves its money once', async () => {
  const cluster = new MemoryCluster()
  cluster.createTopic('transfers', { partitions: 12 })
  cluster.createTopic('transfer-results')
  await using broker = await startDevBroker({ cluster })
  const start = (): Program => {
    const program = new Program('examples/transfers.mjs', broker.bootstrap, [], { POD_NAME: 'a' })
    onTestFinished(() => program.end())
    return program
  }
  const wanted: string[] = []
  const ends = new Map<number, number>()
  const feed = (partition: number, value: string | null, outcome: string): void => {
    const offset = ends.get(partition) ?? 0
    ends.set(partition, offset + 1)
    cluster.append('transfers', partition, { records: [recordOf(value, null)] })
    wanted.push(`${partition}-${offset} ${outcome}`)
  }
  const results = (): string[] =>
    cluster.committed('transfer-results').map(({ key, value }) => `${key} ${JSON.parse(String(value)).outcome}`)

  for (const value of invalid) feed(0, value, 'invalid')
  feed(0, command('ann', 'bob', 70), 'done')
  feed(0, command('ann', 'bob', 70), 'declined')
  feed(0, command('ann', 'ann', 30), 'done')
  const first = start()
  await eventually(() => results().length >= wanted.length)

  // The process dies between the Produce and the EndTxn of some credits.
  const credits = cluster.rule(
    {
      when: ({ request }) =>
        request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'transfer-results'),
    },
    { do: 'dropAnswer' },
  )
  for (let n = 0; n < 240; n++) feed(n % 12, command(`payer-${n % 6}`, 'shop', 1), 'done')
  await credits.hit()
  await first.end()

  const second = start()
  await eventually(() => results().length >= wanted.length)
  second.signal('SIGTERM')
  expect(await second.ended, second.output).toBe(0)

  expect(results().toSorted()).toEqual(wanted.toSorted())
  await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap.join() } })
  const balances: Record<string, unknown> = {}
  for await (const { name, state } of new Fleet({ client, name: 'accounts' }).stored()) balances[name] = state
  expect(balances).toEqual({
    ann: { balance: 30 },
    bob: { balance: 170 },
    shop: { balance: 340 },
    ...Object.fromEntries([0, 1, 2, 3, 4, 5].map((n) => [`payer-${n}`, { balance: 60 }])),
  })
})
