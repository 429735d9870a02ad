/** The gauges of messages and of paused jobs, as OpenTelemetry's SDK collects them. */
import { metrics } from '@opentelemetry/api'
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import { expect, onTestFinished, test } from 'vitest'
import { observeMessages } from '../../src/opentelemetry/index.js'
import { receiving, sender } from '../fleet/messages/inboxes.js'
import { clock, newClient, useCluster } from '../support/memory.js'

useCluster()

function newReader(temporality = AggregationTemporality.CUMULATIVE): PeriodicExportingMetricReader {
  const exporter = new InMemoryMetricExporter(temporality)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 3_600_000 })
  onTestFinished(() => reader.shutdown())
  return reader
}

async function collected(reader: PeriodicExportingMetricReader): Promise<readonly unknown[]> {
  const { resourceMetrics, errors } = await reader.collect()
  expect(errors).toEqual([])
  return resourceMetrics.scopeMetrics
    .flatMap((scope) => scope.metrics)
    .flatMap(({ descriptor, dataPoints }) =>
      dataPoints.map(({ value, attributes }) => [descriptor.name, value, attributes]),
    )
}

function series(pending: number, seconds: unknown, stuck: number): readonly unknown[] {
  const attributes = { 'mandate.fleet': 'wallets', 'mandate.member': 'a' }
  return [
    ['mandate.fleet.pending_messages', pending, attributes],
    ['mandate.fleet.oldest_due_message', seconds, attributes],
    ['mandate.fleet.stuck_entities', stuck, attributes],
    ['mandate.fleet.paused_entities', 0, attributes],
    ['mandate.fleet.suspect_entities', 0, attributes],
    ['mandate.fleet.stopped_messages', 0, attributes],
  ]
}

async function stuckMember(provider: MeterProvider) {
  const receive = (): void => {
    throw new Error('Broken')
  }
  const { client, fleet } = await receiving('a', { receive })
  observeMessages({ client, meter: provider.getMeter('mandate') })
  const leader = await sender()
  await clock.settle(leader.send([fleet.message('acme', 1), fleet.message('acme', 2)]))
  await clock.settle(leader.resign())
  await clock.advance(10_000)
  return { leave: () => fleet.leave(), close: () => client.close() }
}

test.each(['leave', 'close'] as const)('reports messages to every reader, and 0 after %s', async (end) => {
  const [cumulative, delta] = [newReader(), newReader(AggregationTemporality.DELTA)]
  const readers = [cumulative, delta]
  const member = await stuckMember(new MeterProvider({ readers }))
  for (const reader of readers) expect(await collected(reader)).toEqual(series(2, expect.closeTo(10, 0), 1))
  await clock.settle(member[end]())
  for (const reader of [...readers, cumulative]) expect(await collected(reader)).toEqual(series(0, 0, 0))
  expect(await collected(delta)).toEqual([])
})

test('the zeros of a closed client do not hide its successor with the same member id', async () => {
  const reader = newReader()
  const provider = new MeterProvider({ readers: [reader] })
  const first = await stuckMember(provider)
  await collected(reader)
  await clock.settle(first.close())
  await stuckMember(provider)
  expect(await collected(reader)).toEqual(series(4, expect.any(Number), 1))
})

test('reports a paused job, and 0 once it is resumed', async () => {
  const [reader, client] = [newReader(), newClient({ memberId: 'a' })]
  observeMessages({ client, meter: new MeterProvider({ readers: [reader] }).getMeter('mandate') })
  void client.schedule('job', '@yearly', async () => undefined)
  await clock.advance(5_000)
  expect(await collected(reader)).toEqual([])
  for (const [verb, value] of [
    ['pause', 1],
    ['resume', 0],
  ] as const) {
    await clock.settle(newClient()[verb]('job'))
    await clock.advance(1_000)
    const attributes = { 'mandate.role': 'job', 'mandate.member': 'a' }
    expect(await collected(reader)).toEqual([['mandate.job.paused', value, attributes]])
  }
})

test("takes a meter of OpenTelemetry's API, and refuses its provider", () => {
  observeMessages({ client: newClient(), meter: metrics.getMeter('mandate') })
  const meter = metrics.getMeterProvider() as never
  expect(() => observeMessages({ client: newClient(), meter })).toThrow(/a Meter of OpenTelemetry/)
})
