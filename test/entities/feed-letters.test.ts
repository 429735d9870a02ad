/** A dead letter means a bad record, and no record stops a feed in silence. */
import { Registry } from 'prom-client'
import { beforeEach, describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { internalsOf } from '../../src/client/shared-parts.js'
import type { EncodedBatch } from '../../src/kafka/requests/record-types.js'
import { collectMetrics } from '../../src/metrics/collect.js'
import { scrape } from '../metrics/scrape.js'
import { createTopics, numbers, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, pause, record, values } from '../support/memory.js'
import { processOf, served, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

const options = { deadLetters: 'out', from: 'earliest' } as const

/** A feed that looks each record up for 5 ms, and copies it to `orders`. */
async function lookingUp(outage?: unknown) {
  const [watched, registry] = [processOf('a'), new Registry()]
  collectMetrics({ client: watched.client, registry })
  const { feed, fleet } = await served(watched)
  const service = { ...watched, registry, fleet, outage }
  void feed(
    'in',
    async ({ value }) => {
      if (String(value) === 'skipped') return undefined
      await pause(5)
      if (service.outage !== undefined) throw service.outage
      if (String(value) === 'bad') throw Object.assign(new Error('Bad amount'), { retriable: false })
      return record(String(value))
    },
    options,
  )
  await clock.advance(4_000)
  return service
}

describe.each([
  ['has worked', 10_000],
  ['has never worked', 60_000],
])('if the function %s, an outage of %i ms', { timeout: 60_000 }, (past, ms) => {
  test.each([new Error('Status 503'), new SyntaxError('"<html>" is not valid JSON')])(
    'with %s makes no dead letter',
    async (error) => {
      write(0, ['0', 'skipped'])
      const service = await lookingUp(past === 'has worked' ? undefined : error)
      service.outage = error
      for (const value of ['1', 'skipped', 'bad', '2']) {
        write(0, [value])
        await clock.advance(1_000)
      }
      write(1, ['3'])
      await clock.advance(ms)
      expect([values('out'), service.fleet.health().problem]).toEqual([[], expect.stringMatching(/offset \d of in-/)])
      service.outage = undefined
      await clock.advance(11_000)
      expect([values().toSorted(), values('out'), service.fleet.health().isHealthy]).toEqual([
        numbers(4),
        ['bad'],
        true,
      ])
    },
  )
})

test('bad records among good ones cost little, and are counted and logged', async () => {
  const { registry, warnings } = await lookingUp()
  const timeOf = async (given: readonly string[]): Promise<number> => {
    const [since, wanted] = [clock.monotonicNow(), values().length + 1]
    write(0, [...given, `last ${wanted}`])
    while (!values().includes(`last ${wanted}`)) await clock.advance(50)
    return clock.monotonicNow() - since
  }
  expect(await timeOf(['bad'])).toBeLessThan(1_000)
  const clean = await timeOf(numbers(500))
  expect(clean / (await timeOf(numbers(500).map((one, at) => (at % 100 === 0 ? 'bad' : one))))).toBeGreaterThan(0.9)
  expect(warnings.map((text) => /dead letter (\d+).*Bad amount/.exec(text)?.[1])).toEqual(['1', '2', '4'])
  expect(await scrape(registry)).toMatchObject({ 'mandate_feed_dead_letters_total{fleet="accounts",topic="in"}': 6 })
})

test('a result or a letter that is refused becomes a letter that fits', async () => {
  cluster.createTopic('strict', { configs: { 'cleanup.policy': 'compact', 'max.message.bytes': '2000' } })
  const results: Record<string, unknown> = {
    good: record('good'),
    false: false,
    hole: [record('half'), undefined],
    huge: record('x'.repeat(2e6)),
    nameless: { messages: [] },
  }
  const given = ['good', 'false', 'hole', 'good', 'x'.repeat(3_000), 'huge', 'nameless', 'good']
  cluster.append('in', 0, { records: given.map((value) => recordOf(value, null)) })
  const { feed, fleet } = await served()
  void feed('in', ({ value }) => results[String(value)] ?? JSON.parse('{'), { deadLetters: 'strict' })
  await clock.advance(10_000)
  expect([values(), values('strict'), fleet.health().problem]).toEqual([
    ['good', 'good', 'good'],
    ['false', 'hole', '', 'huge', 'nameless'],
    undefined,
  ])
})

test('if no letter can be written, the records before it are committed, and health names it', async () => {
  cluster.createTopic('tiny', { configs: { 'max.message.bytes': '10' } })
  write(0, ['0', '1', 'bad', '2'])
  const { feed, fleet } = await served()
  void feed('in', ({ value }) => record(String(JSON.parse(String(value)))), { deadLetters: 'tiny' })
  await clock.advance(15_000)
  expect([values(), fleet.health().problem]).toEqual([
    ['0', '1'],
    expect.stringMatching(/offset 2 of in-0.*dead letter was refused/),
  ])
})

test('a topic whose codec is missing makes the process unhealthy', async () => {
  const watched = processOf('a')
  const { connection } = internalsOf(watched.client).services
  const request = connection.request.bind(connection)
  connection.request = async (node, channel, asked, given) => {
    const response = await request(node, channel, asked, given)
    const decode = () => Promise.reject(coordinationError('UNSUPPORTED', 'Install lz4-napi', { wanted: 'lz4' }))
    for (const one of asked.api === 'FetchCommitted' ? Object(response).topics[0].partitions : [])
      one.batches = one.batches.map((batch: EncodedBatch) => ({ ...batch, committed: { ...batch.committed, decode } }))
    return response
  }
  write(0, ['0'])
  const { feed, fleet } = await served(watched)
  void feed('in', () => undefined)
  for (let looks = 0; looks < 12; looks++) {
    await clock.advance(10_000)
    expect(fleet.health().problem).toMatch(/in-0.*lz4/)
  }
})
