/** A process of `shard-pause.ts`: copies a topic, and tells when it got its first and its last batch of each partition. */
import { createInterface } from 'node:readline'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { type Bench, loadFleet, loadLibrary } from './measure.js'

export interface MemberSetup extends Bench {
  readonly client: 'mandate' | 'kafkajs'
  readonly input: string
  readonly output: string
  readonly partitions: number
}

/** By partition, in ms of the monotonic clock that the processes of a machine share. */
export type BatchTimes = Record<string, { readonly first: number; readonly last: number }>

const setup: MemberSetup = JSON.parse(process.argv[2] ?? '')
const { input, output, partitions, library } = setup
const kafka = kafkaAt(setup.brokers)
let times: BatchTimes = {}

function noteBatch(partition: number): void {
  const now = Number(process.hrtime.bigint()) / 1e6
  times[partition] = { first: times[partition]?.first ?? now, last: now }
}

/** Each resolves with the function that leaves in order. */
const clients = {
  async mandate() {
    const [{ CoordinationClient }, { Fleet }] = await Promise.all([loadLibrary(library), loadFleet(library)])
    const client = new CoordinationClient({ kafka })
    void new Fleet({ client, name: input }).lead('copies', partitions, async (shard) => {
      for await (const { messages, offsets } of shard.read(input, { groupId: input })) {
        noteBatch(shard.number)
        await shard.send(
          { topic: output, messages: messages.map(({ value }) => ({ value, partition: shard.number })) },
          { offsets },
        )
      }
    })
    return () => client.close()
  },
  async kafkajs() {
    const producer = kafka.producer()
    const consumer = kafka.consumer({ groupId: input, heartbeatInterval: 100, maxWaitTimeInMs: 100 })
    await producer.connect()
    await consumer.subscribe({ topic: input })
    await consumer.run({
      partitionsConsumedConcurrently: partitions,
      async eachBatch({ batch: { partition, messages } }) {
        noteBatch(partition)
        await producer.send({ topic: output, messages: messages.map(({ value }) => ({ value, partition })) })
      },
    })
    return () => consumer.disconnect()
  },
}

const leave = await clients[setup.client]()
for await (const line of createInterface({ input: process.stdin })) {
  const command: { readonly id: number; readonly do: 'tell' | 'forget' | 'leave' } = JSON.parse(line)
  if (command.do === 'forget') times = {}
  if (command.do === 'leave') await leave()
  console.log(JSON.stringify({ event: 'answer', id: command.id, times }))
}
process.exit()
