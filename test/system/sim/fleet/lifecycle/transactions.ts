/** Tells which records of different partitions share a transaction. No log shows that, so it watches the requests. */
import type { ServedOutcome, ServedRequest, ServedResponse } from '../../../../../src/testing/memory/served.js'
import type { Committed } from '../ledger.js'

export interface Append {
  readonly transaction: string
  /** Orders the appends of all partitions. */
  readonly serial: number
}

export class Transactions {
  /** By producer id and epoch, how many EndTxn requests have arrived. */
  readonly #ends = new Map<string, number>()
  readonly #appends = new Map<string, Append>()

  /** Call it when the request arrives. Returns what takes its outcome. */
  watch(request: ServedRequest): ((outcome: ServedOutcome) => void) | undefined {
    if (request.api === 'EndTxn') {
      const producer = `${request.producerId} ${request.producerEpoch}`
      this.#ends.set(producer, (this.#ends.get(producer) ?? 0) + 1)
    }
    if (request.api !== 'Produce') return undefined
    const batches = request.topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, batch }) => {
        const producer = `${batch.producerId} ${batch.producerEpoch}`
        return { topic, partition, batch, transaction: `${producer} ${this.#ends.get(producer) ?? 0}` }
      }),
    )
    return (outcome) => {
      if (outcome.kind !== 'response') return
      const { topics } = outcome.response as ServedResponse<'Produce'>
      for (const { topic, partition, batch, transaction } of batches) {
        const result = topics.find((one) => one.topic === topic)?.partitions.find((one) => one.partition === partition)
        if (result?.errorCode !== 0) continue
        for (const index of batch.records.keys()) {
          const place = `${batch.producerId} ${topic} ${partition} ${result.baseOffset + BigInt(index)}`
          // A late copy of a request gets the offsets of the first.
          if (!this.#appends.has(place)) this.#appends.set(place, { transaction, serial: this.#appends.size })
        }
      }
    }
  }

  appendOf(topic: string, partition: number, { producerId, offset }: Committed): Append {
    const append = this.#appends.get(`${producerId} ${topic} ${partition} ${offset}`)
    if (append === undefined) throw new Error(`no Produce has appended offset ${offset} of ${topic}-${partition}`)
    return append
  }
}
