/**
 * Writes a random log to one partition: interleaved transactions, aborts, tombstones, and markers that never come.
 *
 * It plays the coordinator too, so the broker must not verify writes. Each batch also goes to a log in memory.
 */
import { expect } from 'vitest'
import { PartitionLog } from '../../src/testing/memory/log.js'
import { type HandMade, type ProducerIdAndEpoch, untilIdle } from '../support/hand-made.js'
import { type OwnView, producerIds } from './own-views.js'

export const names: readonly number[] = [0, 1, 2, 3, 4, 5]
export const segmentMs = 3_600_000
const stamp = { leaderEpoch: 0, wallMs: 0, logAppendTime: false }

interface Producer {
  readonly producerId: bigint
  producerEpoch: number
  sequence: number
  /** Its rows that have no marker yet. */
  open: { readonly name: number; readonly producerEpoch: number }[]
}

export class CleanedLog {
  readonly topic: string
  readonly partition: number
  readonly inMemory: PartitionLog = new PartitionLog()
  /** The name of the row at each offset. A row's serial number is its offset. */
  readonly nameAt: Map<number, number> = new Map()
  readonly tombstones: Set<number> = new Set()
  /** How many markers have decided rows that were two or more epochs older. */
  readonly late = { commit: 0, abort: 0 }
  readonly #wire: HandMade
  readonly #view: OwnView
  readonly #random: () => number
  readonly #producers: readonly Producer[] = producerIds.map((id) => producerOf(id))
  readonly #segments: bigint[] = [0n]

  constructor(wire: HandMade, view: OwnView, topic: string, partition: number, random: () => number) {
    this.#wire = wire
    this.#view = view
    this.topic = topic
    this.partition = partition
    this.#random = random
  }

  get openNames(): readonly number[] {
    return this.#producers.flatMap(({ open }) => open.map(({ name }) => name))
  }

  /** The cleaner takes whole segments, and stops before the active one and before an open transaction. */
  get cleanableBelow(): bigint {
    const stable = this.inMemory.lastStableOffset(this.inMemory.endOffset)
    return this.#segments.findLast((base) => base <= stable) ?? 0n
  }

  async grow(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      const producer = this.#oneOf(this.#producers)
      const dice = this.#random()
      if (dice < 0.5) await this.#writeRows(producer)
      else if (dice < 0.8) await this.#mark(producer)
      else this.#raise(producer, this.#oneOf([1, 2, 2, 5]))
    }
  }

  async endTransactions(): Promise<void> {
    for (const producer of this.#producers) if (producer.open.length > 0) await this.#mark(producer)
  }

  /** Begins a segment with an aborted record whose timestamp is far enough ahead. */
  async roll(): Promise<void> {
    const filler = producerOf(BigInt(10_000 + this.#segments.length))
    const timestamp = BigInt(Date.now() + 2 * segmentMs * this.#segments.length)
    this.#segments.push(this.inMemory.endOffset)
    await this.#append(filler, [{ key: Buffer.from('filler'), value: null }], timestamp)
    await this.#writeMarker(filler, 'abort')
  }

  async #writeRows(producer: Producer): Promise<void> {
    const own = names.filter((name) => (this.#view.writerOf?.(name) ?? producer.producerId) === producer.producerId)
    const records = Array.from({ length: this.#oneOf([1, 1, 2, 3]) }, (_, index) => {
      const [name, offset] = [this.#oneOf(own), Number(this.inMemory.endOffset) + index]
      this.nameAt.set(offset, name)
      producer.open.push({ name, producerEpoch: producer.producerEpoch })
      const value = this.#random() < 0.2 ? null : this.#view.value(offset, name, producer)
      if (value === null) this.tombstones.add(offset)
      return {
        key: this.#view.key(this.partition, name),
        value: typeof value === 'string' ? Buffer.from(value) : value,
      }
    })
    await this.#append(producer, records, BigInt(Date.now()))
  }

  async #append(
    producer: Producer,
    rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array | null }[],
    timestamp: bigint,
  ): Promise<void> {
    const idAndEpoch = idAndEpochOf(producer)
    const options = { partition: this.partition, baseSequence: producer.sequence, timestamp }
    producer.sequence += rows.length
    const response = await untilIdle(() => this.#wire.produce(idAndEpoch, this.topic, rows, options))
    const records = rows.map((row) => ({ ...row, headers: [], timestamp }))
    const baseOffset = this.inMemory.append({ ...idAndEpoch, ...options, transactional: true, records }, stamp)
    expect(response).toEqual({ errorCode: 0, baseOffset })
  }

  async #mark(producer: Producer): Promise<void> {
    // A client of transaction version 2 ends each transaction under the next epoch.
    if (this.#random() < 0.3) this.#raise(producer, 1)
    const control = this.#random() < 0.7 ? 'commit' : 'abort'
    if (producer.open.some(({ producerEpoch }) => producerEpoch < producer.producerEpoch - 1)) this.late[control] += 1
    producer.open = []
    await this.#writeMarker(producer, control)
  }

  async #writeMarker(producer: Producer, control: 'commit' | 'abort'): Promise<void> {
    const idAndEpoch = idAndEpochOf(producer)
    const write = () => this.#wire.writeMarker(idAndEpoch, this.topic, control === 'commit', 0, this.partition)
    expect(await untilIdle(write)).toBe(0)
    this.inMemory.appendMarker({ ...idAndEpoch, control }, stamp)
  }

  /** If the producer has rows open, their marker is lost. */
  #raise(producer: Producer, by: number): void {
    producer.producerEpoch += by
    producer.sequence = 0
  }

  #oneOf<T>(all: readonly T[]): T {
    const one = all[Math.floor(this.#random() * all.length)]
    if (one === undefined) throw new Error('there is nothing to choose from')
    return one
  }
}

function producerOf(producerId: bigint): Producer {
  return { producerId, producerEpoch: 0, sequence: 0, open: [] }
}

function idAndEpochOf({ producerId, producerEpoch }: Producer): ProducerIdAndEpoch {
  return { producerId, producerEpoch }
}
