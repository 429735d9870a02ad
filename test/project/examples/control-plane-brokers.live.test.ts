/** `examples/control-plane` while each of three real brokers is frozen in turn. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { freePorts } from '../../support/free-ports.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { createTopicsAt, obeyedBy, post, startDevice, startReplica, useProject } from './control-plane-site.js'

const project = useProject()
const promisedMs = 30_000

describeWithOwnKafka('a replica on three brokers', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  /** With a new client each time, because kafkajs does not recover from a frozen broker. */
  async function partitionOfRequests(): Promise<{ readonly leader: number; readonly isr: readonly number[] }> {
    const admin = kafkaAt(cluster().bootstrap).admin()
    await admin.connect()
    try {
      const { topics } = await admin.fetchTopicMetadata({ topics: ['command-requests'] })
      return topics[0]?.partitions[0] ?? { leader: -1, isr: [] }
    } finally {
      await admin.disconnect()
    }
  }

  test('gives 202 within 30 s of the freezing of any broker, and is unhealthy until then', async () => {
    const KAFKA_BROKERS = cluster().bootstrap.join()
    await createTopicsAt(project, KAFKA_BROKERS)
    const [port = 0, pumpPort = 0] = await freePorts(2)
    const pump = await startDevice(project, pumpPort)
    const replica = await startReplica(project, port, { KAFKA_BROKERS, DEVICES: `pump=http://127.0.0.1:${pumpPort}` })
    const health = async () => {
      const response = await fetch(`http://127.0.0.1:${port}/health`)
      return { status: response.status, ...((await response.json()) as { readonly intakeProblem?: string }) }
    }
    const ids: string[] = []
    const send = async (id: string): Promise<number> => {
      if (!ids.includes(id)) ids.push(id)
      return (await post(port, JSON.stringify({ id, device: 'pump', action: 'open' }))).status
    }

    const waiting = new Set(cluster().nodes)
    const results: string[] = []
    // The partition's leader is the hard case, so it goes first whenever it has not been frozen yet.
    while (waiting.size > 0) {
      await eventually(async () => (await partitionOfRequests()).isr.length === 3)
      await eventually(async () => (await send(`before-${waiting.size}`)) === 202)
      await eventually(async () => expect(await health()).toMatchObject({ status: 200 }))
      const { leader } = await partitionOfRequests()
      const node = [...waiting].find(({ id }) => id === leader) ?? [...waiting][0]
      if (node === undefined) break
      waiting.delete(node)

      await node.pause()
      const frozenAt = performance.now()
      let refusals = 0
      while ((await send(`frozen-${node.id}`)) !== 202) {
        refusals += 1
        expect(await health()).toMatchObject({ status: 503, isHealthy: false, intakeProblem: expect.any(String) })
        expect(performance.now() - frozenAt, replica.output()).toBeLessThan(promisedMs)
        await delay(100)
      }
      const ms = Math.round(performance.now() - frozenAt)
      expect(ms, replica.output()).toBeLessThan(promisedMs)
      // Kafka waits 9 s for a silent broker, so a caller must have been refused.
      expect(refusals).toBeGreaterThan(0)
      expect(await health()).not.toHaveProperty('intakeProblem')
      results.push(`broker ${node.id} (${node.id === leader ? 'leader' : 'follower'}): ${ms} ms`)

      await eventually(() => expect(obeyedBy(pump), replica.output()).toEqual(ids))
      await node.resume()
    }
    tell(`202 after the freezing of ${results.join(', ')}`)
  })
})
