/**
 * Tells a bad record from an outage, where the error does not: it runs the feed's function for other records.
 *
 * A *probe record* is a record for which the function has really waited, as for a lookup, and has succeeded. Until
 * there is one, a record that gives a message at once stands in.
 */

import { linkedSignal, withSignal } from '../../base/linked-signal.js'
import { messageOf, passOver, type Services, type TimedRecord } from '../../client/internals.js'
import type { ConsumedMessage } from '../../index.js'
import { retryListOffset } from '../../kafka/requests/at-leader.js'
import { untilAborted } from '../../kafka/requests/retry.js'
import { type FedRecord, fedRecordOf } from './options.js'

export type Success = 'waited' | 'instant' | 'skipped'

/** Runs the function, and drops its result. */
export type Probe = (record: FedRecord) => Promise<Success | 'failed'>

const rememberedCount = 3
/** While the function has never succeeded, an outage and a run of bad records look the same. */
const giveUpAfterMs = { lone: 30_000, run: 15 * 60_000 }
/** So many offsets before a record, and at the end of its partition, hold further candidates. */
const nearOffsets = 8n
/** A read waits for open transactions. */
const readMs = 2_000

export class ProbeRecords {
  readonly #services: Services
  readonly #fleet: string
  /** The newest ones, of all partitions. */
  readonly #remembered: FedRecord[] = []
  #successes = 0
  #hasWaited = false
  #hasGivenUp = false
  /** The first record that has failed while there was no probe record. */
  #doubt: { readonly record: FedRecord; readonly since: number; isLone: boolean } | undefined

  constructor(services: Services, fleet: string) {
    this.#services = services
    this.#fleet = fleet
  }

  /** The time until `givesUp`. */
  get msLeft(): number {
    if (this.#successes > 0 || this.#doubt === undefined) return Number.POSITIVE_INFINITY
    const { since, isLone } = this.#doubt
    return Math.max(
      0,
      Math.floor(since + giveUpAfterMs[isLone ? 'lone' : 'run'] - this.#services.runtime.monotonicNow()),
    )
  }

  /** Returns whether the record is a probe record. */
  track(record: FedRecord, success: Success): boolean {
    if (record === this.#doubt?.record) this.#doubt = undefined
    if (success === 'skipped' || (success === 'instant' && this.#hasWaited)) return false
    if (success === 'waited' && !this.#hasWaited) this.#remembered.length = this.#successes = 0
    this.#hasWaited = success === 'waited'
    this.#remembered[this.#successes++ % rememberedCount] = record
    return true
  }

  /** Whether the function now works for another record than this failing one. @throws the signal's reason */
  async worksForAnother(record: FedRecord, probe: Probe, signal: AbortSignal): Promise<boolean> {
    for (const known of this.#remembered) if ((await probe(known)) !== 'failed') return true
    this.#doubt ??= { record, since: this.#services.runtime.monotonicNow(), isLone: !this.#hasGivenUp }
    const doubt = this.#doubt
    doubt.isLone &&= doubt.record.partition === record.partition && doubt.record.offset === record.offset
    for (const other of await this.#neighboursOf(record, signal)) {
      const result = await probe(other)
      if (result === 'failed') doubt.isLone = false
      else if (this.track(other, result)) return true
    }
    return false
  }

  /** Whether a failing record counts as bad without a probe record. Only the first can count as lone. */
  givesUp(): boolean {
    const isOver = this.msLeft === 0
    if (isOver && this.#doubt?.isLone) this.#doubt = undefined
    this.#hasGivenUp ||= isOver
    return isOver
  }

  /** Those nearby, some at growing distances, and the newest ones. Fewer if Kafka does not respond in time. */
  async #neighboursOf({ topic, partition, offset }: FedRecord, stopped: AbortSignal): Promise<readonly FedRecord[]> {
    const services = this.#services
    const late = new AbortController()
    const timer = services.runtime.setTimer(readMs, () => late.abort())
    const { signal, unlink } = linkedSignal([stopped, late.signal])
    const found = new Map<bigint, TimedRecord>()
    const readNear = async (near: bigint): Promise<void> => {
      const from = near > nearOffsets ? near - nearOffsets : 0n
      for await (const records of passOver(services, partition, {
        topic,
        subject: { fleet: this.#fleet },
        signal,
        from,
      })) {
        for (const one of records.filter((_, at) => at < 2n * nearOffsets || Number.isInteger(Math.log2(at) / 2)))
          found.set(one.offset, one)
        if ((records.at(-1)?.offset ?? 0n) > near) return
      }
    }
    const end = retryListOffset(services.cluster, { topic, partition }, 'stable', untilAborted(signal))
    await Promise.allSettled([readNear(BigInt(offset)), withSignal(end, signal).then(readNear)])
    timer.cancel()
    unlink()
    stopped.throwIfAborted()
    found.delete(BigInt(offset))
    return [...found.values()].map((one) => fedRecordOf(topic, partition, messageOf(one, false) as ConsumedMessage))
  }
}
