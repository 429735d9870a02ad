/** What the suites of the coordination topic share: an admin of the cluster, and clients that are closed at the end. */
import { setTimeout as delay } from 'node:timers/promises'
import { type Admin, Kafka, KafkaJSProtocolError, logLevel } from 'kafkajs'
import { afterAll, beforeAll } from 'vitest'
import { type ClientOptions, CoordinationClient } from '../../src/index.js'
import type { SharedCluster } from '../tools/brokers/global-setup.js'

export interface TopicStage {
  /** Connected; answered within hooks and tests only. */
  readonly admin: Admin
  clientOf(options: Partial<ClientOptions>): CoordinationClient
  /** The end of each partition, in order. Waits for a broker that is named as the leader and has not taken that up yet. */
  endsOf(topic: string): Promise<readonly number[]>
}

/** To be called within the `describe` whose suite it is for. */
export function topicStage(cluster: () => SharedCluster): TopicStage {
  let stage: { readonly kafka: Kafka; readonly admin: Admin } | undefined
  const clients: CoordinationClient[] = []
  beforeAll(async () => {
    const kafka = new Kafka({ brokers: [...cluster().bootstrap], logLevel: logLevel.NOTHING })
    stage = { kafka, admin: kafka.admin() }
    await stage.admin.connect()
  })
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()))
    await stage?.admin.disconnect()
  })
  const present = (): { readonly kafka: Kafka; readonly admin: Admin } => {
    if (stage === undefined) throw new Error('the stage is there within hooks and tests only')
    return stage
  }
  return {
    get admin() {
      return present().admin
    },
    clientOf(options) {
      const client = new CoordinationClient({ kafka: present().kafka, ...options })
      clients.push(client)
      return client
    },
    async endsOf(topic) {
      for (;;) {
        try {
          const offsets = await present().admin.fetchTopicOffsets(topic)
          return offsets.toSorted((a, b) => a.partition - b.partition).map(({ high }) => Number(high))
        } catch (error) {
          if (!(error instanceof KafkaJSProtocolError && error.type === 'NOT_LEADER_FOR_PARTITION')) throw error
          await delay(20)
        }
      }
    },
  }
}
