/** When a reader's wait is reported, and what the report names. */
import { expect, test } from 'vitest'
import { OldTransactions } from '../../src/consumer/fetch/old-transactions.js'
import { Stalls, type Subject } from '../../src/consumer/stalls.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'
import { createTopics, openTransaction } from '../support/input-topic.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, useCluster } from '../support/memory.js'
import { follow, leader } from './readers.js'
import { responding, servicesOn } from './responses.js'

useCluster()

const because = (text: string) => ({ reason: 'unavailable', text }) as const

function stallsOf(subject: Subject) {
  const warnings: string[] = []
  const events: unknown[] = []
  const stalls = new Stalls(subject, clock, {
    ...diagnosticsTo(warningsTo(warnings)),
    emit: (_, event) => void events.push(event),
  })
  return { stalls, warnings, events }
}

test('each cause is logged once after 5 s, and health names the oldest that lasts', async () => {
  const { stalls, warnings, events } = stallsOf({ fleet: 'f' })
  const track = () => stalls.track(undefined, 'in')
  const [first, second, third] = [track(), track(), track()]
  first(because('a'))
  await clock.advance(4_999)
  first(because('a'))
  second(because('b'))
  third(because('b'))
  expect([stalls.problem, warnings]).toEqual([undefined, []])
  await clock.advance(5_001)
  expect(warnings).toEqual(['Reading waits, because a.', 'Reading waits, because b.'])
  expect(stalls.problem).toBe('Reading has waited for 10000 ms, because a')
  first(undefined)
  expect([stalls.problem, events]).toEqual(['Reading has waited for 5001 ms, because b', []])
})

test('a shard announces the start and the end of each long wait, and no short one', async () => {
  const { stalls, events } = stallsOf({ fleet: 'f' })
  const note = stalls.track('/set/1', 'in')
  for (const ms of [4_000, 5_000, 5_000]) {
    note({ reason: 'consumers', text: 'short' })
    await clock.advance(2_000)
    note(because('a'))
    await clock.advance(ms)
  }
  note(undefined)
  const wait = { fleet: 'f', shard: '/set/1', topic: 'in', reason: 'unavailable' }
  expect(events).toEqual(['began', 'ended', 'began', 'ended'].map((state) => ({ ...wait, state })))
})

test.each(['the partition is back', 'the loop is left'])(
  'an unavailable partition is asked slowly, and reported until %s',
  async (end) => {
    createTopics(1)
    const { client, leadership } = await leader()
    const outage = cluster.rule(
      { when: ({ request }) => request.api === 'Fetch' && request.isolation === 1, times: 1e3 },
      { do: 'answer', errorCode: 6 },
    )
    const stop = new AbortController()
    follow(leadership.read('in', { signal: stop.signal }))
    await clock.advance(6_000)
    expect(JSON.stringify(client.health())).toContain("a partition of 'in' is unavailable")
    expect(outage.treated.length).toBeLessThan(50)
    if (end === 'the loop is left') stop.abort()
    else outage.remove()
    await clock.advance(2_000)
    expect(client.health().isHealthy).toBe(true)
  },
)

test('a report names the old transactions that are open in its partition now', async () => {
  createTopics(2)
  const open = (id: string, topic: string, partition: number) =>
    openTransaction(id, { topic, partition, values: ['x'] })
  const ends = [await open('a', 'in', 0), await open('b', 'in', 0)]
  await open('beside', 'in', 1)
  await open('elsewhere', 'out', 0)
  await clock.advance(5_000)
  await open('young', 'in', 0)
  const transactions = new OldTransactions(servicesOn().cluster)
  expect(await clock.settle(transactions.name('in', 0))).toMatch(
    /^Open in in: 'a' \(timeout \d+ ms\), 'b' \(timeout \d+ ms\)\.$/,
  )
  for (const end of ends) await end(true)
  expect(await clock.settle(transactions.name('in', 0))).toContain('kafka-transactions.sh list')
  expect(await clock.settle(transactions.name('in'))).toContain("'beside'")
})

test("a report points to Kafka's tool if the list of transactions fails", async () => {
  const kafka = responding({
    ListTransactions() {
      throw new TypeError('broken')
    },
  })
  expect(await clock.settle(new OldTransactions(servicesOn(kafka).cluster).name('in'))).toContain(
    'kafka-transactions.sh list',
  )
})
