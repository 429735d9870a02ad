/**
 * Claims names in logs: appends the pending claims, reads them back, and commits only if `judge.ts` accepts all.
 *
 * Claims get transactions of their own, because these may be aborted. After an abort the next transaction holds half as
 * many claims and begins after a random pause. Otherwise members that want the same names keep aborting each other.
 */

import { Deadlines } from '../../base/deadlines.js'
import { coordinationError, isCoordinationError, retriableError } from '../../base/errors.js'
import { maxOf } from '../../base/extremes.js'
import { whenAborted } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import { recordBytes } from '../../kafka/requests/batches.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { cappedAt, type Deadline } from '../../kafka/requests/deadline.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import type { Transaction } from '../../kafka/requests/transaction.js'
import { firstOpenOffsets, hasHangingRows, keyText, type Objection, type OpenRow, objectionTo } from './judge.js'

/** `won`: the claim at `offset` is now the name's newest row. `lost`: somebody else owns the name. */
export type ClaimOutcome<Owner> =
  | { readonly kind: 'won'; readonly offset: bigint }
  | { readonly kind: 'lost'; readonly owner: Owner }

/** The log in which names are claimed, as this process has read it. */
export interface ClaimedLog<Name, Owner> {
  readonly topic: string
  readonly partition: number
  /** The name's owner according to the committed rows; undefined if it is vacant. */
  ownerOf(name: Name): Owner | undefined
  newestOffsetOf(name: Name): bigint | undefined
  /** The rows of transactions whose commit or abort marker has not been read yet. */
  openRows(): Iterable<OpenRow>
  /** Resolves when everything up to `offset` was read, open rows included. */
  readTo(offset: bigint, deadline: Deadline): Promise<void>
  /** Resolves once the commit or abort marker for the producer's rows up to `offset` has been read. */
  readMarker(producerId: bigint, offset: bigint, deadline: Deadline): Promise<void>
}

export interface ClaimsOptions<Name, Owner> {
  /** The claimant's transactional id, for error messages. */
  readonly role: string
  readonly cluster: Cluster
  /** The minimum wait for a commit's marker, even past the claim's deadline. Default `requestTimeoutMs`. */
  readonly markerWaitMs?: number
  /** One transaction holds claims of any number of logs. Each log must have a partition of its own. */
  readonly logOf: (name: Name) => ClaimedLog<Name, Owner>
  /** Runs `job` in a transaction: commits if it returns, aborts and rethrows if it throws. */
  readonly transact: <T>(job: (transaction: Transaction, deadline: Deadline) => Promise<T>) => Promise<T>
}

interface Claim<Name, Owner> {
  readonly name: Name
  readonly log: ClaimedLog<Name, Owner>
  readonly write: () => ProducedRecord
  readonly onDecided: (offset: bigint) => void
  readonly deadline: number
  readonly resolve: (outcome: ClaimOutcome<Owner>) => void
  readonly reject: (error: unknown) => void
  readonly unlink: (() => void) | undefined
  /** The record's key; null until `write` has been called. */
  key: Uint8Array | null
  /** True once the claim's transaction is being committed, so that it can no longer be cancelled. */
  isDecided: boolean
  /** Set when the caller has cancelled the claim, or its deadline has passed. */
  givenUp: { readonly reason: unknown } | undefined
}

interface WrittenClaim<Name, Owner> {
  readonly claim: Claim<Name, Owner>
  readonly record: ProducedRecord
  offset: bigint
  objection: Objection | undefined
}

const maxRows = 2_500
/** Below the maximum batch size that brokers accept by default. */
export const maxBatchBytes = 900_000
const maxClaims = 100_000
const longestPauseMs = 20

/** Thrown inside a transaction to abort it, because it is empty or one of its rows must not be committed. */
export class Withdrawn extends Error {}

export class Claims<Name, Owner> {
  readonly #options: ClaimsOptions<Name, Owner>
  readonly #claims = new Map<Name, Claim<Name, Owner>>()
  /** The claims that wait to be written, in order. */
  #queue: Claim<Name, Owner>[] = []
  readonly #deadlines: Deadlines<Claim<Name, Owner>>
  #maxRows = maxRows
  /** The producer id of the last transaction, so that its open rows are not taken for a competitor's. */
  #producerId = -1n
  #isRunning = false

  constructor(options: ClaimsOptions<Name, Owner>) {
    this.#options = options
    this.#deadlines = new Deadlines(options.cluster.runtime, (claim) => {
      const message = `Timed out claiming ownership of ${claim.name}; try again, and if it persists, check the brokers`
      this.#giveUp(claim, retriableError(message))
    })
  }

  /**
   * Claims a name with the record that `write` builds inside the transaction. Resolves when the log shows the outcome.
   * Concurrent claims share a transaction.
   *
   * `onDecided` gets the record's offset just before the commit, while the log still shows the row that it replaces.
   * The deadline or signal cancels the claim, unless its commit is in flight: then the caller gets the outcome.
   *
   * @throws the signal's reason; `TRANSPORT` at the deadline; what `transact` or `write` threw; `COMMIT_UNKNOWN` if the
   * log does not show the outcome in time.
   */
  claim(
    name: Name,
    write: () => ProducedRecord,
    { expiresAt, signal }: Deadline,
    onDecided: (offset: bigint) => void = () => undefined,
  ): Promise<ClaimOutcome<Owner>> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      if (this.#claims.has(name)) throw new Error(`${name} is being claimed already`)
      if (this.#claims.size >= maxClaims) {
        throw retriableError(
          `${maxClaims} ownership claims are already pending; try again later, and check the brokers`,
        )
      }
      const claim: Claim<Name, Owner> = {
        name,
        log: this.#options.logOf(name),
        write,
        onDecided,
        deadline: expiresAt,
        resolve,
        reject,
        unlink: signal && whenAborted(signal, () => this.#giveUp(claim, signal.reason)),
        key: null,
        isDecided: false,
        givenUp: undefined,
      }
      this.#deadlines.add(claim)
      this.#claims.set(name, claim)
      this.#queue.push(claim)
      void this.#run()
    })
  }

  /** Cancels a claim as its signal would. It exists because an AbortSignal per claim costs more than the claim. */
  giveUp(name: Name, reason: unknown): void {
    const claim = this.#claims.get(name)
    if (claim !== undefined) this.#giveUp(claim, reason)
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const { runtime } = this.#options.cluster
    while (this.#queue.length > 0) {
      const isContested = this.#areAllContested() || (await this.#writeSome())
      if (isContested) await sleep(runtime, runtime.random() * longestPauseMs)
    }
    this.#isRunning = false
  }

  /** Whether every queued claim is blocked by another producer's open row, so a transaction would be empty. */
  #areAllContested(): boolean {
    const firstOpenOffsetOf = this.#openOffsets()
    return this.#queue.every((claim) => firstOpenOffsetOf(claim) !== undefined)
  }

  /** Returns a lookup of the first row of a claim's key that another producer has open. It holds until an `await`. */
  #openOffsets(): (claim: Claim<Name, Owner>) => bigint | undefined {
    const known = new Map<ClaimedLog<Name, Owner>, ReadonlyMap<string, bigint>>()
    return ({ log, key }) => {
      if (key === null) return undefined
      const offsets = known.get(log) ?? firstOpenOffsets(log.openRows(), this.#producerId)
      known.set(log, offsets)
      return offsets.size === 0 ? undefined : offsets.get(keyText(key))
    }
  }

  /** Runs one transaction. Returns whether competing claims blocked it. */
  async #writeSome(): Promise<boolean> {
    let written: readonly WrittenClaim<Name, Owner>[] = []
    try {
      await this.#options.transact(async (transaction, deadline) => {
        this.#producerId = transaction.producerId
        written = this.#takeNext()
        await this.#append(written, transaction, deadline)
        this.#judge(written)
      })
    } catch (error) {
      if (error instanceof Withdrawn) return this.#putBack(written)
      const isDecided = written.some(({ claim }) => claim.isDecided)
      if (isDecided && isCoordinationError(error, 'COMMIT_UNKNOWN')) this.#settleOutcomes(written, error)
      else {
        const failed = written.length > 0 ? written.map(({ claim }) => claim) : this.#queue.splice(0)
        for (const claim of failed) this.#fail(claim, error)
      }
      return false
    }
    this.#maxRows = Math.min(2 * this.#maxRows, maxRows)
    this.#settleOutcomes(written, undefined)
    return false
  }

  /** Dequeues the next batch. Claims of owned names resolve as lost; those blocked by an open row stay queued. */
  #takeNext(): readonly WrittenClaim<Name, Owner>[] {
    const firstOpenOffsetOf = this.#openOffsets()
    const written: WrittenClaim<Name, Owner>[] = []
    const contested: Claim<Name, Owner>[] = []
    let bytes = 0
    let seen = 0
    for (const claim of this.#queue) {
      const record = this.#recordOf(claim)
      if (record !== undefined && firstOpenOffsetOf(claim) !== undefined) contested.push(claim)
      else if (record !== undefined) {
        bytes += recordBytes(record)
        if (written.length >= this.#maxRows || (written.length > 0 && bytes > maxBatchBytes)) break
        written.push({ claim, record, offset: -1n, objection: undefined })
      }
      seen += 1
    }
    this.#queue = [...contested, ...this.#queue.slice(seen)]
    return written
  }

  /** Builds the claim's record. Undefined if the claim was cancelled, is lost, or `write` threw. */
  #recordOf(claim: Claim<Name, Owner>): ProducedRecord | undefined {
    if (claim.givenUp !== undefined || this.#settleIfOwned(claim)) return undefined
    try {
      const record = claim.write()
      claim.key = record.key
      return record
    } catch (error) {
      this.#fail(claim, error)
      return undefined
    }
  }

  async #append(
    written: readonly WrittenClaim<Name, Owner>[],
    transaction: Transaction,
    deadline: Deadline,
  ): Promise<void> {
    if (written.length === 0) throw new Withdrawn()
    const groups = byLog(written)
    const entries = groups.map(([{ topic, partition }, rows]) => ({
      topic,
      partition,
      records: rows.map(({ record }) => record),
    }))
    const offsets = await transaction.send(entries, deadline)
    for (const [group, [, rows]] of groups.entries())
      for (const [index, one] of rows.entries()) one.offset = offsets[group]?.[index] ?? one.offset
    // Keep the read short, because this member's other writes wait for this transaction.
    const readDeadline = cappedAt(deadline, this.#options.cluster.deadline(1))
    await Promise.all(groups.map(([log, rows]) => log.readTo(lastOffset(rows), readDeadline)))
    if (groups.some(([log, [first]]) => hasHangingRows(log.openRows(), transaction.producerId, first?.offset ?? -1n)))
      throw new Withdrawn()
  }

  /** Throws `Withdrawn` unless every claim of the transaction may be committed. */
  #judge(written: readonly WrittenClaim<Name, Owner>[]): void {
    const firstOpenOffsetOf = this.#openOffsets()
    for (const one of written) {
      const { name, log } = one.claim
      one.objection = objectionTo(one.offset, {
        isVacant: log.ownerOf(name) === undefined,
        newestOffset: log.newestOffsetOf(name),
        firstOpenOffset: firstOpenOffsetOf(one.claim),
      })
    }
    if (written.some(({ claim, objection }) => objection !== undefined || claim.givenUp !== undefined)) {
      throw new Withdrawn()
    }
    for (const { claim, offset } of written) {
      claim.isDecided = true
      claim.onDecided(offset)
    }
  }

  /** Requeues claims after an abort, unopposed ones first, and halves the batch. Returns whether to back off. */
  #putBack(written: readonly WrittenClaim<Name, Owner>[]): boolean {
    const wanted = written.filter(({ claim }) => claim.givenUp === undefined && !this.#settleIfOwned(claim))
    const passed = wanted.filter(({ objection }) => objection === undefined)
    const wasContested = written.some(({ objection }) => objection !== undefined)
    if (wasContested) this.#maxRows = Math.max(1, Math.floor(passed.length / 2))
    const objected = wanted.filter(({ objection }) => objection !== undefined)
    this.#queue = [...[...passed, ...objected].map(({ claim }) => claim), ...this.#queue]
    return wasContested || written.length === 0
  }

  #settleOutcomes(written: readonly WrittenClaim<Name, Owner>[], unknown: unknown): void {
    for (const [log, rows] of byLog(written)) void this.#settleIn(log, rows, unknown)
  }

  /** Settles each claim after the transaction's marker is read, since only then does the view show the outcome. */
  async #settleIn(
    log: ClaimedLog<Name, Owner>,
    written: readonly WrittenClaim<Name, Owner>[],
    unknown: unknown,
  ): Promise<void> {
    const { cluster, markerWaitMs = cluster.requestTimeoutMs } = this.#options
    const expiresAt = maxOf(
      written.map(({ claim }) => claim.deadline),
      cluster.runtime.monotonicNow() + markerWaitMs,
    )
    try {
      await log.readMarker(this.#producerId, lastOffset(written), { expiresAt })
    } catch (error) {
      const failure = unknown ?? (isCoordinationError(error, 'TRANSPORT') ? this.#unreadError(log, error) : error)
      for (const { claim } of written) this.#fail(claim, failure)
      return
    }
    for (const { claim, offset } of written) {
      if (log.newestOffsetOf(claim.name) === offset) this.#resolve(claim, { kind: 'won', offset })
      else if (claim.givenUp !== undefined) this.#fail(claim, claim.givenUp.reason)
      else if (!this.#settleIfOwned(claim)) {
        claim.isDecided = false
        this.#queue.push(claim)
      }
    }
    void this.#run()
  }

  #unreadError(log: ClaimedLog<Name, Owner>, cause: unknown): Error {
    const { role } = this.#options
    const message = `Ownership claims of '${role}' were committed, but reading the result from ${log.topic}-${log.partition} timed out; check who the owner is before you claim again`
    return coordinationError('COMMIT_UNKNOWN', message, { role }, { cause })
  }

  #giveUp(claim: Claim<Name, Owner>, reason: unknown): void {
    claim.givenUp ??= { reason }
    if (!claim.isDecided) this.#fail(claim, reason)
    // Purge cancelled claims, or the queue would grow without limit while no broker responds.
    if (this.#queue.length > 2 * this.#claims.size) this.#queue = this.#queue.filter(({ givenUp }) => !givenUp)
  }

  #settleIfOwned(claim: Claim<Name, Owner>): boolean {
    const owner = claim.log.ownerOf(claim.name)
    if (owner === undefined) return false
    this.#resolve(claim, { kind: 'lost', owner })
    return true
  }

  #resolve(claim: Claim<Name, Owner>, outcome: ClaimOutcome<Owner>): void {
    this.#forget(claim)
    claim.resolve(outcome)
  }

  #fail(claim: Claim<Name, Owner>, error: unknown): void {
    this.#forget(claim)
    claim.reject(error)
  }

  /** Compares identity first, because the name may have a new claim since this one was cancelled. */
  #forget(claim: Claim<Name, Owner>): void {
    this.#deadlines.delete(claim)
    claim.unlink?.()
    if (this.#claims.get(claim.name) === claim) this.#claims.delete(claim.name)
  }
}

function byLog<Name, Owner>(
  written: readonly WrittenClaim<Name, Owner>[],
): readonly (readonly [ClaimedLog<Name, Owner>, readonly WrittenClaim<Name, Owner>[]])[] {
  const groups = new Map<ClaimedLog<Name, Owner>, WrittenClaim<Name, Owner>[]>()
  for (const one of written) {
    const rows = groups.get(one.claim.log)
    if (rows === undefined) groups.set(one.claim.log, [one])
    else rows.push(one)
  }
  return [...groups]
}

function lastOffset(written: readonly { readonly offset: bigint }[]): bigint {
  return written.at(-1)?.offset ?? -1n
}
