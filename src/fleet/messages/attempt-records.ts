/**
 * Reads and builds the records of attempts of one partition, so that a large journal costs little while its message
 * waits. The journal's calls are written once, and then leave the memory. Each attempt reads them again, within the
 * memory of its slot. Later failures write only the record of counts.
 */
import { retriableError } from '../../base/errors.js'
import { utf8 } from '../../format/bytes.js'
import {
  type Attempts,
  attemptsIn,
  attemptsOf,
  encodeAttempts,
  encodeAttemptsKey,
  encodeCountsKey,
  type StoredCall,
} from '../../format/fleet/attempts.js'
import type { MessageKey } from '../../format/fleet/message.js'
import { fingerprintDigest } from '../../format/fleet/state.js'
import type { GuardedMessage } from '../../index.js'
import type { FoundRecord } from '../../topics/read/record-lookup.js'
import type { PartitionTerm } from './partition-write.js'

export interface AttemptsWrite {
  readonly record: GuardedMessage
  /** Call it when the record is committed. */
  readonly committed?: () => void
}

interface LargeJournal {
  /** The digest covers `held` too, because an owner that knows no record of counts must see a hold. */
  readonly digest: string
  readonly bytes: number
  /** Set until a record with these calls is committed. */
  unwritten: readonly StoredCall[] | undefined
}

/** Smaller calls take no more room than the rest of a record may, with its four texts of errors. */
const maxSmallCharacters = 1_024
/** Stands for the calls of a large journal. Its identity tells it from a journal without calls. */
const leftOut: readonly StoredCall[] = []

export class AttemptRecords {
  readonly #term: Pick<PartitionTerm, 'store' | 'partition' | 'membership'>
  /** By the id of the message. */
  readonly #large = new Map<string, LargeJournal>()
  /** The ids of the messages that may have a record of counts. */
  readonly #withCounts = new Set<string>()

  constructor(term: Pick<PartitionTerm, 'store' | 'partition' | 'membership'>) {
    this.#term = term
  }

  /** The stored attempts, as `withoutLargeCalls` returns them. @throws as `StateStore.newest` */
  async read(message: MessageKey): Promise<Attempts> {
    const [whole, counts] = await Promise.all([
      this.#newest(encodeAttemptsKey(message)),
      this.#newest(encodeCountsKey(message)),
    ])
    if (counts !== undefined) this.#withCounts.add(message.id)
    return this.withoutLargeCalls(message.id, attemptsOf(whole, counts), true)
  }

  /** Returns the form of the attempts that may stay in memory. Give it each new journal of the message. */
  withoutLargeCalls(id: string, attempts: Attempts, isStored = false): Attempts {
    const { journal } = attempts
    if (journal?.calls === leftOut) return attempts
    const text = journal === undefined ? '' : JSON.stringify(journal.calls)
    if (journal === undefined || text.length <= maxSmallCharacters) {
      this.#large.delete(id)
      return attempts
    }
    const digest = fingerprintDigest(text + (journal.held ?? ''))
    if (this.#large.get(id)?.digest !== digest)
      this.#large.set(id, { digest, bytes: text.length, unwritten: isStored ? undefined : journal.calls })
    return { ...attempts, journal: { ...journal, calls: leftOut } }
  }

  /** Reverses `withoutLargeCalls`. @throws as `StateStore.newest` */
  async withCalls(message: MessageKey, attempts: Attempts): Promise<Attempts> {
    const { journal } = attempts
    if (journal?.calls !== leftOut) return attempts
    const calls =
      this.#large.get(message.id)?.unwritten ??
      attemptsIn((await this.#newest(encodeAttemptsKey(message)))?.value).journal?.calls
    if (calls !== undefined) return { ...attempts, journal: { ...journal, calls } }
    const text = `The message ${message.id} did not run, because the record with the outcomes of its inner calls is gone; if the message is still pending, discard it`
    throw retriableError(text)
  }

  /** 0 unless the message has a large journal. */
  bytesOf(id: string): number {
    return this.#large.get(id)?.bytes ?? 0
  }

  /** The counts come first, so that no index takes them for a leftover. */
  keysOf(message: MessageKey): readonly string[] {
    return [...(this.#withCounts.has(message.id) ? [encodeCountsKey(message)] : []), encodeAttemptsKey(message)]
  }

  /** `attempts` has the form that `withoutLargeCalls` returns. */
  writeOf(message: MessageKey, attempts: Attempts): AttemptsWrite {
    const now = this.#term.membership.brokerNow()
    const { journal } = attempts
    const key = encodeAttemptsKey(message)
    if (journal?.calls !== leftOut) return { record: { key, value: encodeAttempts(attempts, now) } }
    const large = this.#large.get(message.id)
    if (large?.unwritten === undefined) {
      this.#withCounts.add(message.id)
      return { record: { key: encodeCountsKey(message), value: encodeAttempts(attempts, now) } }
    }
    return {
      record: { key, value: encodeAttempts({ ...attempts, journal: { ...journal, calls: large.unwritten } }, now) },
      committed: () => {
        large.unwritten = undefined
      },
    }
  }

  forget(id: string): void {
    this.#large.delete(id)
    this.#withCounts.delete(id)
  }

  #newest(key: string): Promise<FoundRecord | undefined> {
    const { store, partition } = this.#term
    return store.newest(partition, utf8(key), store.loadDeadline())
  }
}
