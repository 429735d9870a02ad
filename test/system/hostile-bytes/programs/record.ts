/** Writes `recorded.tsv`: a response to each request and a batch in each codec. `KAFKA_BROKERS` names one real broker that is still empty. */
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { Kafka, logLevel } from 'kafkajs'
import { systemRuntime } from '../../../../src/base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse } from '../../../../src/kafka/requests/api-table.js'
import { openKafkaConnection } from '../../../../src/kafka/wire/connection.js'
import { projectPath } from '../../../support/project-root.js'
import { FrameSplitter } from '../../../support/wire.js'
import { codecNames } from '../batches.js'

if (process.env.KAFKA_BROKERS === undefined) throw new Error('set KAFKA_BROKERS; `npm run kafka` starts a broker')
const config = { brokers: [process.env.KAFKA_BROKERS], logLevel: logLevel.NOTHING }
const samples = new Map<string, Buffer>()
let lastPayload: Buffer = Buffer.alloc(0)
const tapped = new Kafka({
  ...config,
  socketFactory: ({ host, port, onConnect }) => {
    const frames = new FrameSplitter()
    return connect(port, host, onConnect).on('data', (chunk) => {
      for (const frame of frames.push(chunk)) lastPayload = frame.subarray(4)
    })
  },
})
const connection = openKafkaConnection({ kafka: tapped, runtime: systemRuntime })

async function ask<A extends ApiName>(api: A, fields: Omit<ApiRequest<A>, 'api'>): Promise<ApiResponse<A>> {
  const request = { api, ...fields } as ApiRequest<A> & { api: A }
  const response = await connection.request<A>('seed', 'work', request, { expiresAt: performance.now() + 60_000 })
  samples.set(api, lastPayload)
  return response
}

const timeoutMs = 60_000
for (const topic of codecNames) {
  const configs = new Map([['compression.type', topic]])
  await ask('CreateTopics', { topic, partitions: 1, replicationFactor: 1, configs, timeoutMs })
}

// kafkajs waits for both coordinators, and gives one group a member.
const topic = 'uncompressed'
const patient = new Kafka({ ...config, retry: { retries: 20 } })
const producer = patient.producer({ transactionalId: 'role' })
await producer.connect()
await producer.transaction()
const consumer = patient.consumer({ groupId: 'readers' })
await consumer.subscribe({ topic })
await consumer.run({ eachMessage: async () => {} })

const transactionalId = 'role'
const groupId = 'billing'
const unminted = { transactionalId, producerId: -1n, producerEpoch: -1 }
const { producerId, producerEpoch } = await ask('InitProducerId', { ...unminted, transactionTimeoutMs: timeoutMs })
const identity = { transactionalId, producerId, producerEpoch }
const records = Array.from({ length: 8 }, (_, index) => ({
  key: Buffer.from(`tenant-${index}`),
  value: Buffer.from(JSON.stringify({ order: 7919 ** index, state: 'paid' })),
  headers: [['mandate-term', Buffer.from('4711')] as const],
  timestamp: BigInt(Date.now() + index),
}))
const batch = { producerId, producerEpoch, baseSequence: 0, transactional: true, records }
const inEach = <T>(partition: T) => codecNames.map((name) => ({ topic: name, partitions: [partition] }))
await ask('AddPartitionsToTxn', { ...identity, topics: inEach(0) })
await ask('Produce', { transactionalId, timeoutMs, topics: inEach({ partition: 0, batch }) })
await ask('AddOffsetsToTxn', { ...identity, groupId })
await ask('TxnOffsetCommit', { ...identity, groupId, topics: inEach({ partition: 0, offset: 3n, metadata: 'note' }) })
await ask('DescribeTransactions', { transactionalIds: [transactionalId, 'unknown'] })
await ask('ListTransactions', { states: [], longerThanMs: -1 })
await ask('DescribeProducers', { topic, partitions: [0, 1] })
await ask('EndTxn', { ...identity, committed: false })

const sizes = { maxWaitMs: 30_000, minBytes: 1, maxBytes: 100_000, partitionMaxBytes: 100_000 }
const partitions = [{ partition: 0, currentLeaderEpoch: -1, offset: 0n, lastFetchedEpoch: -1 }]
for (const name of codecNames) {
  const { topics } = await ask('FetchCommitted', { ...sizes, topics: [{ topic: name, partitions }] })
  const [data, marker] = topics[0]?.partitions[0]?.batches ?? []
  if (data === undefined || marker === undefined) throw new Error(`topic ${name} lacks its batch or its marker`)
  // Three empty lists of tags end the response.
  const batches = lastPayload.subarray(-3 - marker.bytes - data.bytes, -3)
  samples.set(name, batches.subarray(0, data.bytes)).set('marker', batches.subarray(data.bytes))
}
await ask('Fetch', { ...sizes, topic: 'gzip', partitions })
await ask('ApiVersions', {})
await ask('Metadata', { topics: [topic, 'unknown'], withAuthorizedOperations: true })
await ask('FindCoordinator', { keyType: 'transaction', key: transactionalId })
await ask('FindCoordinators', { keyType: 'group', keys: [groupId, 'readers'] })
await ask('ListOffsets', { topic, partitions: [{ partition: 0, currentLeaderEpoch: -1, at: 'latest' }] })
await ask('OffsetFetch', { groupId, topics: inEach(0) })
await ask('DescribeGroups', { groupId: 'readers' })
await ask('DescribeAcls', { topic })
await ask('DescribeConfigs', { topic })
// A broker's settings have the same layout, and would show the paths of this machine.
samples.set('DescribeBrokerConfigs', lastPayload)
await ask('DeleteTopics', { topic: 'zstd', timeoutMs })

const lines = [...samples].map(([name, bytes]) => `${name}\t${bytes.toString('hex')}\n`)
writeFileSync(projectPath('test/system/hostile-bytes/recorded.tsv'), lines.sort().join(''))
connection.close()
await Promise.all([producer.disconnect(), consumer.disconnect()])
