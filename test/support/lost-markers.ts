/** Makes the cluster in memory lose markers, as Kafka 4.3 and 4.4 do in a partition without a leader. */
import { onTestFinished, vi } from 'vitest'
import type { MemoryCluster } from '../../src/testing/memory/cluster.js'
import { type MarkerToAppend, PartitionLog } from '../../src/testing/memory/log.js'

/** The partition's next `count` markers go to an unused producer id, or are replaced by `instead`. */
export function loseMarkers(
  cluster: MemoryCluster,
  topic: string,
  partition: number,
  count = 1,
  instead?: MarkerToAppend,
): void {
  const { appendMarker } = PartitionLog.prototype
  let left = count
  const spy = vi.spyOn(PartitionLog.prototype, 'appendMarker')
  spy.mockImplementation(function (this: PartitionLog, marker, stamp) {
    const isLost = this.batches === cluster.batches(topic, partition) && left-- > 0
    return appendMarker.call(this, isLost ? (instead ?? { ...marker, producerId: 987_654n }) : marker, stamp)
  })
  onTestFinished(() => spy.mockRestore())
}
