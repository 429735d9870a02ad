/** A state topic with stored records, and a link over which one process reads them slowly. */
import type { Runtime } from '../../../src/base/runtime.js'
import type { ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ClusterConnection, ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import { bytesOf } from '../../../src/topics/read/fetch-size.js'
import { clock, cluster, pause } from '../../support/memory.js'
import { stateTopic } from '../durable/wallets.js'

const storedRecords = 8
const value = Buffer.alloc(10_000)

export function storeRecords(partitions: number): void {
  for (let partition = 0; partition < partitions; partition++) {
    for (let index = 0; index < storedRecords; index++) {
      const records = [{ key: Buffer.from(`stored${index}`), value, headers: [], timestamp: 0n }]
      cluster.append(stateTopic, partition, { records })
    }
  }
}

export class SlowLink implements ConnectableCluster {
  /** The time for the stored records of one partition. */
  partitionMs: number
  /** The partitions of which a read has begun, and has not passed the stored records. */
  readonly unread: Set<number> = new Set()
  #busyUntil = 0

  constructor(partitionMs: number) {
    this.partitionMs = partitionMs
  }

  connectCluster(runtime: Runtime): ClusterConnection {
    const connection = cluster.connectCluster(runtime)
    const send = connection.request.bind(connection)
    connection.request = async (node, channel, request, options) => {
      const fetch = request.api === 'Fetch' ? (request as ApiRequest<'Fetch'>) : undefined
      // Only long polls build an index.
      if (fetch?.topic !== stateTopic || fetch.maxWaitMs === 0) return await send(node, channel, request, options)
      for (const { partition, offset } of fetch.partitions) {
        if (offset < storedRecords - 1) this.unread.add(partition)
        else this.unread.delete(partition)
      }
      // One stored record for each response stands for a topic that is far larger than a Fetch.
      const response = await send(node, channel, Object.assign({}, request, { maxBytes: 1.5 * value.length }), options)
      const { partitions } = response as ApiResponse<'Fetch'>
      if (bytesOf(partitions) >= value.length) {
        this.#busyUntil = Math.max(this.#busyUntil, clock.monotonicNow()) + this.partitionMs / storedRecords
        await pause(this.#busyUntil - clock.monotonicNow())
      }
      return response
    }
    return connection
  }
}
