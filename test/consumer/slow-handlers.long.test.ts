/** Two replicas work off a backlog with default batches, on real Kafka and in real time. It takes about 9 minutes. */
import { expect, test, vi } from 'vitest'
import { Child, type ChildEvent } from '../support/child.js'
import { tell } from '../support/form.js'
import { numbers } from '../support/input-topic.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { committedRecords, valuesOf } from '../support/live-member.js'
import { makeTopics } from '../support/topics.js'
import type { SlowHandlerSettings } from './programs/slow-handlers.js'

const timeout = 15 * 60_000
const cleanExit = { code: 0, signal: null }

describeWithKafka('default batches', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  async function twoReplicas(handler: SlowHandlerSettings['handler'], backlog: number) {
    const brokers = cluster().bootstrap
    const name = freshName(handler)
    await makeTopics(
      brokers,
      [name, `${name}.out`].map((topic) => ({ topic, numPartitions: 1 })),
    )
    const producer = kafkaAt(brokers).producer()
    await producer.connect()
    await producer.send({ topic: name, messages: numbers(backlog).map((value) => ({ value })) })
    await producer.disconnect()
    const children: Child[] = []
    const start = (): void => {
      const settings: SlowHandlerSettings = { brokers, handler, name, seed: children.length + 1 }
      children.push(Child.start('test/consumer/programs/slow-handlers.js', { arguments: [JSON.stringify(settings)] }))
    }
    const said = (word: string, by = children): ChildEvent[] =>
      by.flatMap(({ events }) => events.filter(({ event }) => event === word))
    const untilCommitted = (least: number): Promise<boolean> =>
      vi.waitUntil(() => said('committed').reduce((sum, { count }) => sum + Number(count), 0) >= least, { timeout })
    const startedAt = Date.now()
    start()
    start()
    return {
      children,
      start,
      said,
      untilCommitted,
      /** Resolves with the time from the start of the processes to the last commit. */
      async finish(): Promise<number> {
        await untilCommitted(backlog)
        expect(valuesOf(await committedRecords(brokers, `${name}.out`))).toEqual(numbers(backlog))
        return Math.max(...said('committed').map(({ at }) => Number(at))) - startedAt
      },
      [Symbol.asyncDispose]: async () => void (await Promise.all(children.map((child) => child.kill()))),
    }
  }

  test.concurrent('a shard commits 2,000 slow calls of which some fail, through a deploy', { timeout }, async () => {
    await using replicas = await twoReplicas('calls', 2_000)
    const ends = []
    for (const [index, old] of replicas.children.slice().entries()) {
      await replicas.untilCommitted(300 * (index + 1))
      // A deploy may cut off a trial, which has its own test.
      await vi.waitUntil(() => Number(replicas.said('batch', [old]).at(-1)?.count ?? 0) < 40, { timeout })
      replicas.start()
      ends.push(await old.kill('SIGTERM'))
    }
    const ms = await replicas.finish()
    const calls = replicas.children.map((child) => replicas.said('call', [child]).length)
    tell(`shard: ${ms} ms, calls by process ${calls}, exits ${JSON.stringify(ends)}`)
    expect(ends).toEqual([cleanExit, cleanExit])
    expect(replicas.said('call').length).toBeLessThanOrEqual(2_600)
  })

  test.concurrent('a write of 1 s for each of 8 tenants commits 6,000 within 70 s', { timeout }, async () => {
    await using replicas = await twoReplicas('tenants', 6_000)
    const ms = await replicas.finish()
    tell(`tenants: ${ms} ms, batches ${replicas.said('committed').map(({ count }) => count)}`)
    expect(ms).toBeLessThanOrEqual(70_000)
  })

  test.concurrent('a deploy that cuts off a trial loses and doubles no record', { timeout }, async () => {
    await using replicas = await twoReplicas('trial', 300)
    const isInTrial = (child: Child): boolean => replicas.said('batch', [child]).some(({ count }) => Number(count) > 85)
    const old = await vi.waitUntil(() => replicas.children.find(isInTrial), { timeout })
    const end = await old.kill('SIGTERM')
    await replicas.finish()
    tell(`trial: batches ${replicas.said('batch').map(({ count }) => count)}`)
    expect(end).toEqual({ code: 1, signal: null })
  })

  test.concurrent('a bulk write of 5 s, whose first took 50 ms, commits 6,000 within 90 s', { timeout }, async () => {
    await using replicas = await twoReplicas('bulk', 6_000)
    const ms = await replicas.finish()
    tell(`bulk write: ${ms} ms, batches ${replicas.said('committed').map(({ count }) => count)}`)
    expect(ms).toBeLessThanOrEqual(90_000)
  })

  test.concurrent('a job that takes one batch in each run commits 6,000 in ten runs', { timeout }, async () => {
    await using replicas = await twoReplicas('job', 6_000)
    await replicas.finish()
    const batches = replicas.said('committed')
    const lastAt = Math.max(...batches.map(({ at }) => Number(at)))
    const runs = replicas.said('run').filter(({ at }) => Number(at) <= lastAt).length
    tell(`job: ${runs} runs, batches ${batches.map(({ count }) => count)}`)
    expect(runs).toBeLessThanOrEqual(10)
  })
})
