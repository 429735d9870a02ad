/** The CPU time that a member spends on the writes of the others. That member makes no update itself. */
import { setTimeout as delay } from 'node:timers/promises'
import { stageOn } from '../fleet/stage.js'
import type { Measure, Subject } from '../measure.js'
import { check, durableOn, idMsOf, oneOfEachPartition, shrunk, sumOf } from './accounts.js'
import { Pod } from './pod.js'

const updatesPerMs = 1

function following(members: number): Subject {
  return {
    name: `mandate, ${members} members`,
    async open(bench) {
      const stage = durableOn(await stageOn(bench.brokers), bench)
      const start = async (member: number) => {
        const pod = new Pod(stage)
        const names = oneOfEachPartition(stage.partitions, (index) => `account-${member}-${index}`)
        await pod.ask('join')
        await pod.ask('read', names)
        return { pod, names }
      }
      const { pod: follower } = await start(0)
      const writers = await Promise.all(Array.from({ length: members - 1 }, (_, index) => start(index + 1)))
      let deposits = 0
      const write = async (ms: number): Promise<number> => {
        const count = Math.ceil((ms * updatesPerMs) / writers.length)
        await Promise.all(writers.map(({ pod, names }) => pod.ask('depositFor', names, count, ms)))
        deposits += count * writers.length
        return count * writers.length
      }
      const timedMs = shrunk(bench, 3_000)
      const cpuMsOf = async <T>(work: () => Promise<T>): Promise<readonly [number, T]> => {
        const before = await follower.ask('cpuMs')
        const result = await work()
        return [(await follower.ask('cpuMs')) - before, result]
      }
      return {
        async round() {
          const [idleMs] = await cpuMsOf(() => delay(timedMs / 3))
          // Fills the windows of the ids, so that the timed writes delete id records too.
          await write(idMsOf(bench))
          const [busyMs, count] = await cpuMsOf(() => write(timedMs))
          return [((busyMs - 3 * idleMs) / count) * 1_000]
        },
        async close() {
          const read = await Promise.all(writers.map(({ pod, names }) => pod.ask('read', names)))
          check('The sum of the balances', sumOf(read.flatMap(({ balances }) => balances)), deposits)
          const { keys } = await follower.ask('weigh')
          if (keys < Math.min(deposits, writers.length * stage.partitions)) throw new Error(`It indexed ${keys} keys`)
          await Promise.all([follower, ...writers.map(({ pod }) => pod)].map(({ child }) => child.kill()))
        },
      }
    },
  }
}

export const followingMeasure: Measure = {
  name: 'durable-members',
  title: 'CPU time of a member for following the others, while they make 1,000 updates a second',
  unit: 'ms/s',
  better: 'lower',
  rounds: 3,
  subjects: [3, 12].map(following),
}
