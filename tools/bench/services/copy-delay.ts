/**
 * The delay of an exactly-once loop under steady, light traffic. The loop has a process of its own. This process writes the
 * input and reads the output in the same way for all rows, so one clock times both ends.
 */
import { deepStrictEqual } from 'node:assert'
import { Partitioners } from 'kafkajs'
import { type Deferred, deferred } from '../../../src/base/deferred.js'
import { withSignal } from '../../../src/base/linked-signal.js'
import { CoordinationClient } from '../../../src/index.js'
import { Child } from '../../../test/support/child.js'
import { readByJava, startMeasuredJava } from '../../../test/support/java.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import { check, shrunk } from '../durable/accounts.js'
import type { Measure, Subject } from '../measure.js'
import { placeOn } from '../place.js'
import { atIntervals } from '../scale.js'
import { missingJava } from '../writes.js'
import type { CopierSetup } from './copier.js'

type Setup = Omit<CopierSetup, 'acrossPartitions'>

const partitions = 16
const perSecond = 200
const warmUpRecords = 8 * perSecond
const roundRecords = 2 * perSecond
const longestDelayMs = 60_000

function subject(name: string, start: (setup: Setup) => Child | Promise<Child>): Subject {
  return {
    name,
    missing: missingJava,
    async open(bench) {
      const { brokers, library } = bench
      const { topic: output, transactionalId } = await placeOn(brokers, partitions)
      const input = `${output}-in`
      await makeTopics(brokers, [{ topic: input, numPartitions: partitions }])
      const copier = await start({ brokers, library, input, output, transactionalId })
      const producer = kafkaAt(brokers).producer({ createPartitioner: Partitioners.DefaultPartitioner })
      await producer.connect()
      const reader = new CoordinationClient({ kafka: kafkaAt(brokers) })
      /** By the records' header `trace-id`. */
      const arrivals = new Map<string, Deferred<number>>()
      const failed = new AbortController()
      const watchOutput = async (): Promise<void> => {
        for await (const { messages } of reader.read(output, { from: 'earliest' })) {
          for (const { headers } of messages) arrivals.get(String(headers['trace-id']))?.resolve(performance.now())
        }
      }
      watchOutput().catch((error: unknown) => failed.abort(error))
      void copier.ended.then(() => failed.abort(new Error(`The loop has ended\n${copier.stderr}`)))

      async function delayOfOne(): Promise<number> {
        const [id, arrival] = [`${arrivals.size}`, deferred<number>()]
        const key = `customer-${arrivals.size % 1_000}`
        arrivals.set(id, arrival)
        const message = { key, value: id.padEnd(200, 'x'), headers: { 'trace-id': id, 'content-type': 'text/plain' } }
        const sentAt = performance.now()
        await producer.send({ topic: input, messages: [message] })
        return (await arrival.promise) - sentAt
      }
      async function delaysOf(length: number): Promise<readonly number[]> {
        const delays: number[] = []
        const all = atIntervals(Array.from({ length }), 1_000 / perSecond, async () => delays.push(await delayOfOne()))
        const late = setTimeout(() => failed.abort(new Error('A record did not reach the output')), longestDelayMs)
        await withSignal(all, failed.signal).finally(() => clearTimeout(late))
        return delays
      }

      await delaysOf(1)
      await delaysOf(shrunk(bench, warmUpRecords))
      return {
        round: () => delaysOf(shrunk(bench, roundRecords)),
        async close() {
          copier.endInput()
          await Promise.all([copier.ended, producer.disconnect(), reader.close()])
          const records = (await readByJava(brokers, [input, output])).toSorted((a, b) => a.key.localeCompare(b.key))
          const of = (name: string): typeof records => records.filter(({ topic }) => topic === name)
          check('The number of results', of(output).length, arrivals.size)
          deepStrictEqual(
            of(output).map(({ key, value }) => [key, value]),
            of(input).map(({ key, value }) => [key, value.toUpperCase()]),
            'The results of a key differ from its inputs, or have another order',
          )
        },
      }
    },
  }
}

function mandate(acrossPartitions: boolean): (setup: Setup) => Child {
  return (setup) =>
    Child.start('tools/bench/services/copier.js', { arguments: [JSON.stringify({ ...setup, acrossPartitions })] })
}

export const copyDelay: Measure = {
  name: 'copy-delay',
  title: `From an input until its committed output is read, ${partitions} partitions, ${perSecond} records a second`,
  unit: 'ms',
  better: 'lower',
  rounds: 5,
  subjects: [
    subject('Java client, retries after 1 ms', (setup) =>
      startMeasuredJava('tools/bench/services/SteadyCopier', { ...setup, bootstrap: setup.brokers.join() }),
    ),
    subject('mandate, acrossPartitions: true', mandate(true)),
    { ...subject('mandate, a transaction for each partition', mandate(false)), usesLibrary: true },
  ],
}
