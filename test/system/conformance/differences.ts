/**
 * The intended differences between the cluster in memory and Kafka, which `docs/guides/testing.md` lists. Where a request can show a
 * difference, its entry has the responses of both.
 *
 * If a difference disappears, its test fails: remove the entry. Fix an unintended difference, and do not list it.
 */
import { expect } from 'vitest'
import { freshName } from '../../support/kafka-suites.js'
import type { ContractClient } from './client.js'
import type { TargetFacts } from './target.js'

export interface Difference {
  /** As the list of `docs/guides/testing.md` has it. */
  readonly name: string
  readonly shown?: {
    /** Where it can be shown; default everywhere. */
    readonly where?: (facts: TargetFacts) => boolean
    readonly ask: (client: ContractClient) => Promise<unknown>
    readonly kafka: unknown
    readonly model: unknown
  }
}

const longAgo = 1_000_000_000_000n

export const differences: readonly Difference[] = [
  {
    name: 'A log has no segments',
    shown: {
      // A record a week younger than the first one of a segment begins another, and a Fetch reads no further than its first segment.
      ask: async (client) => {
        const topic = await client.topic()
        await client.produce(topic, [{ value: Buffer.from('old'), timestamp: longAgo }])
        await client.produce(topic, ['new'])
        return (await client.fetch(topic, 0n)).batches.length
      },
      kafka: 1,
      model: 2,
    },
  },
  {
    name: 'Retention and compaction never run automatically',
  },
  {
    name: 'All replicas of a partition share one log',
  },
  {
    name: 'Size limits apply to the uncompressed records of a batch',
    shown: {
      ask: async (client) => {
        const topic = await client.topic({ 'max.message.bytes': '2000' })
        return (await client.produce(topic, ['x'.repeat(10_000)], { compression: 'gzip' })).errorCode
      },
      kafka: 0,
      model: 10,
    },
  },
  {
    name: 'A refused EndTxn 5 does not block its transactional id',
    shown: {
      where: ({ transactionVersion, kafka }) => transactionVersion === 0 && (kafka === undefined || kafka >= 4),
      ask: async (client) => {
        const id = freshName('id')
        const idAndEpoch = await client.bumped(id)
        const request = { api: 'EndTxn', transactionalId: id, ...idAndEpoch, committed: false } as const
        const { errorCode } = await client.target.other.ask(await client.coordinator(id), request, 5)
        expect(errorCode).toBe(35)
        const codes: number[] = []
        for (let tries = 0; tries < 20; tries += 1) {
          codes.push((await client.bump(id)).errorCode)
          await client.wait(10)
        }
        return [...new Set(codes)]
      },
      kafka: [51],
      model: [0],
    },
  },
  {
    name: 'An idle transactional id expires when a request next names it',
  },
  {
    name: 'The time to complete a transaction differs from that of a real broker',
  },
  {
    name: 'There is no authentication, and there are no permissions or quotas',
  },
]
