/**
 * One of three processes leaves in order, under load. Each of its partitions gives a sample: the time from its last batch there to its first batch in
 * another process. This includes the send of that last batch, and the wait for the next record.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { Child } from '../../test/support/child.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { deleteTopics, makeTopics } from '../../test/support/topics.js'
import type { Measure, Subject } from './measure.js'
import type { BatchTimes, MemberSetup } from './shard-member.js'

const partitions = 100
const recordIntervalMs = 50
const longestRoundMs = 120_000

function ask(members: readonly Child[], command: string): Promise<BatchTimes[]> {
  return Promise.all(members.map(async (member) => (await member.ask({ do: command })).times as BatchTimes))
}

async function untilSettled(members: readonly Child[], busy: number, signal: AbortSignal): Promise<void> {
  for (;;) {
    await ask(members, 'forget')
    await delay(1_000, undefined, { signal })
    const read = (await ask(members, 'tell')).map((times) => Object.keys(times))
    if (read.every(({ length }) => length > 0) && read.flat().length === busy && new Set(read.flat()).size === busy)
      return
  }
}

async function pausesAtLeave(leaver: Child, others: readonly Child[], signal: AbortSignal): Promise<readonly number[]> {
  const [left = {}] = await ask([leaver], 'leave')
  for (;;) {
    await delay(250, undefined, { signal })
    const taken = await ask(others, 'tell')
    const firstOf = (partition: string) =>
      Math.min(...taken.map((times) => times[partition]?.first ?? Number.POSITIVE_INFINITY))
    const pauses = Object.entries(left).map(([partition, { last }]) => firstOf(partition) - last)
    if (pauses.every(Number.isFinite)) return pauses
  }
}

/** `busy` partitions get records, evenly spread over all. */
function subject(name: string, client: MemberSetup['client'], busy = partitions): Subject {
  return {
    name,
    usesLibrary: client === 'mandate',
    async open(bench) {
      const [input, output] = [`bench-${randomUUID()}`, `bench-${randomUUID()}`]
      await makeTopics(
        bench.brokers,
        [input, output].map((topic) => ({ topic, numPartitions: partitions })),
      )
      const setup: MemberSetup = { ...bench, client, input, output, partitions }
      const start = (): Child => Child.start('tools/bench/shard-member.js', { arguments: [JSON.stringify(setup)] })
      const staying = [start(), start()]
      const kafka = kafkaAt(bench.brokers)
      const producer = kafka.producer()
      await producer.connect()
      const messages = Array.from({ length: busy }, (_, index) => ({
        partition: (index * partitions) / busy,
        value: Buffer.alloc(200),
      }))
      const round = async (): Promise<readonly number[]> => {
        const signal = AbortSignal.timeout(longestRoundMs)
        const leaver = start()
        let isLoaded = true
        const load = async (): Promise<void> => {
          while (isLoaded) await Promise.all([producer.send({ topic: input, messages }), delay(recordIntervalMs)])
        }
        const measure = async (): Promise<readonly number[]> => {
          try {
            await untilSettled([leaver, ...staying], busy, signal)
            return await pausesAtLeave(leaver, staying, signal)
          } finally {
            isLoaded = false
            await leaver.kill()
          }
        }
        return (await Promise.all([measure(), load()]))[0]
      }
      await round()
      return {
        round,
        async close() {
          await ask(staying, 'leave')
          await Promise.all([...staying.map((member) => member.kill()), producer.disconnect()])
          await deleteTopics(bench.brokers, [input, output])
        },
      }
    },
  }
}

export const shardPause: Measure = {
  name: 'shard-pause',
  title: "Pause of a partition's reader when one of three processes leaves, 100 partitions, 2,000 records/s",
  unit: 'ms',
  better: 'lower',
  rounds: 3,
  subjects: [
    subject('mandate', 'mandate'),
    subject('mandate, a fifth of the load: 20 partitions get records', 'mandate', 20),
    subject('stock kafkajs, no transactions, heartbeats each 100 ms', 'kafkajs'),
  ],
}
