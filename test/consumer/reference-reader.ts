/** Java's read_committed consumer, which decides what a log holds. */
import type { Child } from '../support/child.js'
import { startJava } from '../support/java.js'

type Base64 = string | null

/** A record in a form that both readers can be brought into. Headers are sorted by name, and keep their order within one. */
export interface PlainRecord {
  readonly partition: number
  readonly offset: string
  readonly timestamp: string
  readonly key: Base64
  readonly value: Base64
  readonly headers: readonly (readonly [name: string, value: Base64])[]
}

/** A time, or offsets. */
export type Start = number | readonly { readonly partition: number; readonly offset: string }[]

type Row = [number, string, string, Base64, Base64, [string, Base64][]]

export class ReferenceReader implements AsyncDisposable {
  readonly #child: Child

  static async start(brokers: readonly string[], maxWaitMs = 20): Promise<ReferenceReader> {
    return new ReferenceReader(
      await startJava('test/consumer/ReferenceReader', { bootstrap: brokers.join(), maxWaitMs }),
    )
  }

  private constructor(child: Child) {
    this.#child = child
  }

  /** The records below the last stable offsets. */
  async read(topic: string, from?: Start): Promise<readonly PlainRecord[]> {
    const rows = (await this.#child.ask({ topic, from })).records as readonly Row[]
    return comparable(
      rows.map(([partition, offset, timestamp, key, value, headers]) => ({
        partition,
        offset,
        timestamp,
        key,
        value,
        headers,
      })),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#child.kill()
  }
}

/** Both sorts are stable, so a wrong order within a partition or a header's name stays visible. */
export function comparable(records: readonly PlainRecord[]): readonly PlainRecord[] {
  return records
    .map((record) => ({ ...record, headers: record.headers.toSorted(([a], [b]) => a.localeCompare(b)) }))
    .sort((a, b) => a.partition - b.partition)
}

export function bytesOf(base64: Base64): Buffer {
  return Buffer.from(base64 ?? '', 'base64')
}
