/** A cluster in memory whose logs stay short, so that neither its heap nor the time of a new reader grows with the rounds. */
import type { Runtime } from '../../../src/base/runtime.js'
import { MemoryCluster } from '../../../src/testing/index.js'

export const topic = 'leaks'
const topics = [topic, `${topic}_fleet`, 'orders']
const partitions = 16
const weekMs = 7 * 24 * 3_600_000

/** `compact` leaves alone what was written since its last call, because readers may not have seen that yet. */
export function compactedCluster(runtime: Runtime): { readonly cluster: MemoryCluster; readonly compact: () => void } {
  let weeksAhead = 0
  const cluster = new MemoryCluster({
    runtime: {
      monotonicNow: () => runtime.monotonicNow(),
      wallNow: () => runtime.wallNow() + weeksAhead * weekMs,
      setTimer: (delayMs, callback) => runtime.setTimer(delayMs, callback),
      randomBytes: (length) => runtime.randomBytes(length),
      random: () => runtime.random(),
      processName: () => runtime.processName(),
    },
  })
  const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
  for (const name of topics) cluster.createTopic(name, { partitions, configs })
  const logs = topics.flatMap((name) =>
    Array.from({ length: partitions }, (_, partition) => ({ name, partition, end: 0n })),
  )
  const compact = (): void => {
    for (const log of logs) {
      // A tombstone and then its marker are each dated by one pass, and removed by a later one.
      for (weeksAhead = 0; weeksAhead < 4; weeksAhead++) cluster.clean(log.name, log.partition, log.end)
      log.end = cluster.batches(log.name, log.partition).at(-1)?.baseOffset ?? 0n
    }
    weeksAhead = 0
  }
  return { cluster, compact }
}
