/**
 * The parts together under a lease of 2 s on a real broker. A busy machine may lose such a lease, so each step runs
 * again in the next term. `short-lease.test.ts` shows on virtual time that no term is lost without a cause.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient, isCoordinationError } from '../../src/index.js'
import { aborted } from '../support/aborted.js'
import { eventually } from '../support/eventually.js'
import { tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'

describeWithKafka('a lease of 2 s', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('serves a role, a job, a shard and an entity that starts slowly, beside a send of 20 MB', async () => {
    const { bootstrap } = cluster()
    const [topic, large] = [freshName('parts'), freshName('large')]
    await makeTopics(bootstrap, [
      { topic, numPartitions: 1 },
      { topic: large, numPartitions: 4 },
    ])
    const kafka = kafkaAt(bootstrap)
    const client = new CoordinationClient({ kafka, topic: freshName('coordination'), leaseMs: 2_000 })
    onTestFinished(() => client.close())
    const record = (value: string) => ({ topic, messages: [{ value }] })
    const fleet = new Fleet({ client, name: topic, address: 'http://pod:3000', start: () => delay(3_000) })
    await fleet.join()
    const retry = { onError: 'retry' } as const
    const stop = new AbortController()
    const background = Promise.all([
      client.schedule('job', '* * * * * *', async (job) => void (await job.send(record('job'))), {
        signal: stop.signal,
      }),
      fleet.lead('set', 1, (shard) => shard.send(record('shard')).then(() => aborted(shard.signal)), {
        signal: stop.signal,
      }),
    ])
    await client.lead('role', (leadership) => leadership.transact((scope) => scope.send(record('role'))), retry)
    await eventually(async () => {
      const entity = await fleet.open('acme')
      try {
        await entity.send(record('entity'))
      } finally {
        await entity.close()
      }
    })

    const value = Buffer.alloc(100_000)
    const messages = Array.from({ length: 200 }, () => ({ value }))
    const leadership = await client.acquire('large')
    const outcome = await leadership.send({ topic: large, messages }).then(
      () => 'committed',
      (error: unknown) => (isCoordinationError(error) ? error.code : Promise.reject(error)),
    )
    tell(`20 MB: ${outcome}; the term ${leadership.signal.aborted ? 'ended' : 'goes on'}`)
    await leadership.resign()

    const committed = async (name: string) =>
      (await readCommittedLog(bootstrap, name)).filter((one) => one.outcome === 'committed')
    await eventually(async () => {
      const values = new Set((await committed(topic)).map((one) => String(one.value)))
      expect([...values].sort()).toEqual(['entity', 'job', 'role', 'shard'])
    })
    const counts = outcome === 'committed' ? [200] : outcome === 'COMMIT_UNKNOWN' ? [0, 200] : [0]
    await eventually(async () => expect(counts).toContain((await committed(large)).length))
    await eventually(() => client.health().isHealthy && fleet.health().isHealthy)
    stop.abort()
    await background
  })
})
