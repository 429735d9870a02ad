/** Writes above a real broker's `socket.request.max.bytes`. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { type EntityTurn, Fleet } from '../../../src/fleet/index.js'
import { eventually } from '../../support/eventually.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { useLiveClients } from '../../support/live.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const overrides = { 'socket.request.max.bytes': String(4 * 1024 * 1024) }

describeWithOwnKafka(
  'a broker that takes requests of 4 MiB',
  { nodes: 1, transactionVersion: 2, overrides },
  (cluster) => {
    const newClient = useLiveClients(cluster)

    async function counters(options: Parameters<typeof newClient>[0] = {}) {
      const topic = freshName('wide')
      await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 8 }])
      const huge = { topic, messages: [{ value: Buffer.alloc(5_000_000) }] }
      const received: string[] = []
      const receive = (_: { count: number }, body: string, turn: EntityTurn): void => {
        received.push(body)
        turn.send(huge)
      }
      const client = newClient({ runtime: unmeasuredRuntime, partitions: 2, ...options })
      const durable = { initial: () => ({ count: 0 }), partitions: 2, receive }
      const fleet = new Fleet({ client, name: freshName('counters'), placement: 'partition', durable })
      await fleet.join()
      return { fleet, topic, huge, received, bad: await fleet.open('bad'), good: await fleet.open('good') }
    }

    test('an update of 5 MB rejects, and the others commit', async () => {
      const { huge, bad, good } = await counters()
      const outcomes = await Promise.allSettled([
        bad.update((_, turn) => turn.send(huge)),
        good.update((state) => ++state.count),
      ])
      expect(outcomes).toMatchObject([{ reason: { code: 'TRANSACTION_ABORTED', retriable: false } }, { value: 1 }])
      expect([bad.signal.aborted, good.signal.aborted]).toEqual([false, false])
    })

    test('7 MB for eight partitions commit', async () => {
      const { topic, bad } = await counters()
      const messages = Array.from({ length: 8 }, (_, partition) => ({ partition, value: Buffer.alloc(900_000) }))
      await expect(bad.update((_, turn) => turn.send({ topic, messages }))).resolves.toBeUndefined()
    })

    test('a record counts with its size after compression', async () => {
      const { topic, huge, bad } = await counters({ compression: 'gzip' })
      const noise = { topic, messages: [{ value: randomBytes(5_000_000) }] }
      await expect(bad.update((_, turn) => turn.send(noise))).rejects.toMatchObject({ retriable: false })
      await expect(bad.update((_, turn) => turn.send(huge))).resolves.toBeUndefined()
    })

    test('other entities commit while a receive of 5 MB is retried', async () => {
      const { fleet, good, received } = await counters()
      await good.update((_, turn) => turn.send(fleet.message('bad', 'huge')))
      let count = 0
      await eventually(async () => {
        expect(await good.update((state) => ++state.count)).toBe(++count)
        expect(received.length).toBeGreaterThan(2)
      })
      expect(good.signal.aborted).toBe(false)
    })
  },
)
