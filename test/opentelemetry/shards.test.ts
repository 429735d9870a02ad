/** Traces that pass through a shard, with the real SDK on the cluster in memory. */
import { propagation } from '@opentelemetry/api'
import { expect, test } from 'vitest'
import { contextOf, linksTo } from '../../src/opentelemetry/index.js'
import { lead } from '../fleet/shards/leaders.js'
import { copied, createTopics, group, numbers } from '../support/input-topic.js'
import { clock, until, useCluster, withOrders, written } from '../support/memory.js'
import { inSpan, named, pathOfHeader, recordEachTest } from './recorded-spans.js'

useCluster(withOrders)
recordEachTest()

test('a batch of ten traces links to all of them, and each output continues the trace of its input', async () => {
  createTopics(1)
  const { client } = lead('a', 1, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', { ...group, maxMessages: 10 })) {
      await inSpan('batch', async (span) => {
        span.addLinks(linksTo(messages))
        const outputs = messages.map((message) => {
          const headers = {}
          propagation.inject(contextOf(message), headers)
          return { value: message.value, headers }
        })
        await shard.send({ topic: 'out', messages: [...outputs, { value: 'sum' }] }, { offsets })
      })
    }
  })
  const source = await clock.settle(client.acquire('source'))
  const inputs = numbers(10)
  await clock.settle(
    Promise.all(inputs.map((value) => inSpan(value, () => source.send({ topic: 'in', messages: [{ value }] })))),
  )
  await until(() => copied().length === 11, 60_000)
  expect(named('batch').map(({ links }) => links.map(({ context }) => context.traceId))).toEqual([
    inputs.map((input) => named(input)[0]?.spanContext().traceId),
  ])
  expect((await written('out')).map(({ headers }) => pathOfHeader(headers.traceparent))).toEqual(
    [...inputs, 'batch'].map((root) => `${root} > mandate.write`),
  )
})
