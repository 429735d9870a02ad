/**
 * Copies compacted topics while they are written, because the checker needs the records that the cleaner removes.
 *
 * Before the cleaner each offset has a record or a marker, so a copy knows when it has missed one.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { holdsWithin } from '../../support/holds-within.js'
import {
  decodeBatches,
  type Entry,
  fetch,
  findLeaders,
  type RawRecord,
  readCommittedLog,
  settled,
} from '../../support/raw-log.js'
import { WireConnection } from '../../support/wire.js'

const longPollMs = 1_000
/** A paused broker does not respond. */
const responseMs = 3_000
const retryMs = 200
const catchUpMs = 30_000

interface PartitionCopy {
  readonly topic: string
  readonly partition: number
  /** By offset. */
  readonly entries: Entry[]
}

export class LogCopy implements AsyncDisposable {
  readonly #bootstrap: readonly string[]
  readonly #copies: readonly PartitionCopy[]
  readonly #tailing: Promise<unknown>
  #isOver = false
  #failure: Error | undefined

  /** Call it before the cleaner can have run. */
  static async of(bootstrap: readonly string[], topics: readonly string[]): Promise<LogCopy> {
    const copies: PartitionCopy[] = []
    for (const topic of topics) {
      for (const { partition } of await findLeaders(bootstrap, topic)) copies.push({ topic, partition, entries: [] })
    }
    return new LogCopy(bootstrap, copies)
  }

  private constructor(bootstrap: readonly string[], copies: readonly PartitionCopy[]) {
    this.#bootstrap = bootstrap
    this.#copies = copies
    this.#tailing = Promise.all(copies.map((copy) => this.#tail(copy)))
  }

  /** As `readCommittedLog`, with the records that the cleaner has removed. @throws if the copy lacks one. */
  async read(topic: string): Promise<readonly RawRecord[]> {
    const left = await readCommittedLog(this.#bootstrap, topic)
    const copies = this.#copies.filter((copy) => copy.topic === topic)
    if (copies.length === 0) return left
    const isCopied = ({ partition, offset }: RawRecord): boolean => offset < (copies[partition]?.entries.length ?? 0)
    const isWhole = await holdsWithin(catchUpMs, () => this.#failure !== undefined || left.every(isCopied))
    if (this.#failure !== undefined) throw this.#failure
    if (!isWhole) throw new Error(`The copy of ${topic} did not catch up within ${catchUpMs} ms`)
    return copies.flatMap(({ entries }) => settled(entries))
  }

  /** How many committed records of the copy the topic no longer has. */
  async removedFrom(topic: string): Promise<number> {
    const placeOf = ({ partition, offset }: RawRecord): string => `${partition}@${offset}`
    const copied = await this.read(topic)
    const left = new Set((await readCommittedLog(this.#bootstrap, topic)).map(placeOf))
    return copied.filter((record) => record.outcome === 'committed' && !left.has(placeOf(record))).length
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    await this.#tailing
  }

  async #tail(copy: PartitionCopy): Promise<void> {
    // A broker that does not lead the partition refuses the Fetch, so trying each in turn needs no metadata.
    for (let turn = 0; !this.#isOver; turn += 1) {
      const address = this.#bootstrap[turn % this.#bootstrap.length] ?? ''
      await this.#tailAt(address, copy).catch(() => undefined)
      await delay(retryMs)
    }
  }

  /** Ends when the broker is away or refuses. */
  async #tailAt(address: string, { topic, partition, entries }: PartitionCopy): Promise<void> {
    const connection = await WireConnection.open(address)
    const silence = setTimeout(() => connection.close(), responseMs)
    try {
      for (; !this.#isOver; silence.refresh()) {
        const position = BigInt(entries.length)
        const { code, records } = await fetch(connection, topic, partition, position, longPollMs)
        if (code !== 0) return
        const next = decodeBatches(records, topic, partition, entries) ?? position
        if (next === BigInt(entries.length)) continue
        const message = `The cleaner removed records of ${topic}-${partition} between offsets ${position} and ${next} before they were copied; run again`
        this.#failure = new Error(message)
        this.#isOver = true
      }
    } finally {
      clearTimeout(silence)
      connection.close()
    }
  }
}
