/** Each round reads the same backlog of one partition from its start. Every client has its default settings. */
import { randomUUID } from 'node:crypto'
import { deferred } from '../../src/base/deferred.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { makeBacklog } from './backlog.js'
import { type Bench, loadLibrary, type Measure, type Subject } from './measure.js'
import { missingJava } from './writes.js'

/** Timed from the first batch, so that joining a group does not count. */
interface Pass {
  bytes: number
  ms: number
}

interface Reader {
  pass(): Promise<Pass>
  close(): Promise<unknown>
}

const shape = { partitions: 1, records: 1_000_000, bytes: 200 }
const allBytes = shape.records * shape.bytes

function beginPass(): [Pass, (messages: readonly { readonly value: Buffer | null }[]) => void] {
  const pass = { bytes: 0, ms: 0 }
  let startedAt: number | undefined
  return [
    pass,
    (messages) => {
      startedAt ??= performance.now()
      for (const { value } of messages) pass.bytes += value?.length ?? 0
      pass.ms = performance.now() - startedAt
    },
  ]
}

function subject(name: string, open: (bench: Bench, topic: string) => Promise<Reader>): Subject {
  return {
    name,
    async open(bench) {
      const backlog = await makeBacklog(bench.brokers, shape)
      const reader = await open(bench, backlog.topic)
      await reader.pass()
      return {
        async round() {
          const { bytes, ms } = await reader.pass()
          if (bytes !== allBytes) throw new Error(`It read ${bytes} bytes of ${allBytes}`)
          return [(shape.records / ms) * 1_000]
        },
        async close() {
          await reader.close()
          await backlog.remove()
        },
      }
    },
  }
}

async function mandate({ brokers, library }: Bench, topic: string): Promise<Reader> {
  const { CoordinationClient } = await loadLibrary(library)
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  return {
    async pass() {
      const [pass, count] = beginPass()
      for await (const { messages } of client.read(topic, { until: 'end' })) count(messages)
      return pass
    },
    close: () => client.close(),
  }
}

async function kafkajs({ brokers }: Bench, topic: string): Promise<Reader> {
  return {
    async pass() {
      const [pass, count] = beginPass()
      const consumer = kafkaAt(brokers).consumer({ groupId: randomUUID() })
      const over = deferred<void>()
      consumer.on(consumer.events.CRASH, ({ payload }) => over.reject(payload.error))
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        async eachBatch({ batch }) {
          count(batch.messages)
          if (pass.bytes >= allBytes) over.resolve()
        },
      })
      await over.promise
      await consumer.disconnect()
      return pass
    },
    close: async () => {},
  }
}

async function java({ brokers }: Bench, topic: string): Promise<Reader> {
  const child = await startMeasuredJava('tools/bench/BacklogReader', { bootstrap: brokers.join(), topic, ...shape })
  return {
    pass: async () => (await child.ask({})).value as Pass,
    close() {
      child.endInput()
      return child.ended
    },
  }
}

export const readBacklog: Measure = {
  name: 'read-backlog',
  title: 'Read a backlog of a million records of 200 bytes',
  unit: 'records/s',
  better: 'higher',
  rounds: 5,
  subjects: [
    subject('stock kafkajs, eachBatch', kafkajs),
    subject('Java client, read_committed', java),
    { ...subject('mandate', mandate), usesLibrary: true },
  ].map((one) => ({ ...one, missing: missingJava })),
}
