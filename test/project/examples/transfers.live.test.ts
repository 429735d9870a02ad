/** The transfers that a topic feeds, with bad commands among them and a crash in the middle. */

import { Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { eventually } from '../../support/eventually.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { committedRecords } from '../../support/live-member.js'
import { Program } from '../../support/program.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'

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

// The example's names are fixed, so it needs a cluster of its own.
describeWithOwnKafka('a feed of transfers', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('gives each command one result, and moves its money once', async () => {
    const { bootstrap } = cluster()
    await makeTopics(bootstrap, [{ topic: 'transfers', numPartitions: 12 }, { topic: 'transfer-results' }])
    // A retry would double the input, so each partition must take requests before the first send.
    await eventually(() => readCommittedLog(bootstrap, 'transfers'))
    const producer = kafkaAt(bootstrap).producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      retry: { retries: 0 },
    })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const proxy = await startFrameProxy(bootstrap)
    onTestFinished(() => proxy.close())
    const start = (): Program => {
      const program = new Program('examples/transfers.mjs', proxy.bootstrap, [], { POD_NAME: 'a' })
      onTestFinished(() => program.end())
      return program
    }
    const wanted: string[] = []
    const feed = async (partition: number, value: string | null, outcome: string): Promise<void> => {
      const [sent] = await producer.send({ topic: 'transfers', messages: [{ partition, value }] })
      wanted.push(`${partition}-${sent?.baseOffset} ${outcome}`)
    }
    const results = async (): Promise<string[]> =>
      (await committedRecords(bootstrap, 'transfer-results')).map(
        ({ key, value }) => `${key} ${JSON.parse(String(value)).outcome}`,
      )
    const untilAllResults = () => eventually(async () => (await results()).length >= wanted.length)

    for (const value of invalid) await feed(0, value, 'invalid')
    await feed(0, command('ann', 'bob', 70), 'done')
    await feed(0, command('ann', 'bob', 70), 'declined')
    await feed(0, command('ann', 'ann', 30), 'done')
    const first = start()
    await untilAllResults()

    // The process dies between the Produce and the EndTxn of some credits.
    const credits = proxy.rule(
      { api: 'Produce', when: (one) => one.mentions('transfer-results') },
      { do: 'holdAnswer' },
    )
    const killed = credits
      .hit()
      .then(({ responded }) => responded)
      .then(() => first.end())
    for (let n = 0; n < 240; n++) await feed(n % 12, command(`payer-${n % 6}`, 'shop', 1), 'done')
    await killed

    const second = start()
    await untilAllResults()
    second.signal('SIGTERM')
    expect(await second.ended, second.output).toBe(0)

    expect((await results()).toSorted()).toEqual(wanted.toSorted())
    await using client = new CoordinationClient({ kafka: { brokers: bootstrap.join() } })
    const balances: Record<string, unknown> = {}
    for await (const { name, state } of new Fleet({ client, name: 'accounts' }).stored()) balances[name] = state
    expect(balances).toEqual({
      ann: { balance: 30 },
      bob: { balance: 170 },
      shop: { balance: 340 },
      ...Object.fromEntries([0, 1, 2, 3, 4, 5].map((n) => [`payer-${n}`, { balance: 60 }])),
    })
  })
})
