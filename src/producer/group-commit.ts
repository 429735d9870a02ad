/**
 * Group commit: calls of `send` that wait while a transaction is in flight share the next one, in call order.
 *
 * A call of which the broker refuses a record or an offset is rejected as a whole, and the others run again in their order. Any other failure
 * rejects all calls of the transaction. A call whose topic may have been made just now is parked.
 */
import { coordinationError } from '../base/errors.js'
import { isUnknownTopic } from '../kafka/requests/error-table.js'
import {
  type Appended,
  type GroupOffsets,
  missingPermissionOf,
  type PartitionBuffers,
  type Refusal,
  TransactionFailure,
} from '../kafka/requests/transaction.js'
import { Accumulator, type Place } from './accumulator.js'
import type { Job } from './lane.js'
import { kept, rejectCall, type WaitingCall } from './send-call.js'
import { type Parking, shareTransaction, type Topics } from './share-transaction.js'
import type { TopicWaits } from './topic-waits.js'
import type { TransactionSize } from './transaction-size.js'

export interface GroupCommitter extends Topics {
  /** Commits records and offsets atomically. `appended` gets the offsets, by entry, during the commit. */
  commit(
    entries: readonly PartitionBuffers[],
    offsets: readonly GroupOffsets[],
    appended: (offsets: readonly Appended[]) => void,
  ): Promise<unknown>
  /** The topic's partition count, if it is known without a request. */
  knownPartitionCount(topic: string): number | undefined
  readonly parking: Parking
  readonly waits: Pick<TopicWaits, 'afterRefusal'>
}

/** Calls that wait. Each run commits the first of them in one transaction, as many as its size allows. */
export class GroupCommit implements Job {
  readonly #committer: GroupCommitter
  readonly #size: TransactionSize
  /** The first calls, which were encoded when they came. */
  #encoded: Accumulator | undefined
  /** The calls behind them, which are kept. */
  #waiting: WaitingCall[] = []

  constructor(committer: GroupCommitter, size: TransactionSize) {
    this.#committer = committer
    this.#size = size
  }

  get isDone(): boolean {
    return this.#encoded === undefined && this.#waiting.length === 0
  }

  add(call: WaitingCall): void {
    const { prepared } = call
    if (this.#waiting.length === 0 && call.wait === undefined) {
      const encoded = this.#encoded ?? this.#newAccumulator()
      if (
        (encoded.callCount === 0 || encoded.bytes + prepared.bytes <= this.#size.bytes) &&
        encoded.canPlace(prepared)
      ) {
        this.#encoded = encoded
        try {
          encoded.add(call)
        } catch (error) {
          // The batches may hold a part of the call, so they must not be sent.
          this.refuse(error)
          rejectCall(call, error)
        }
        return
      }
    }
    this.#waiting.push(prepared.isKept ? call : { ...call, prepared: kept(prepared) })
  }

  refuse(error: unknown): void {
    const encoded = this.#encoded
    this.#encoded = undefined
    encoded?.reject(error)
    for (const call of this.#waiting.splice(0)) rejectCall(call, error)
  }

  async run(): Promise<void> {
    const share = (calls: readonly WaitingCall[]): Promise<Accumulator> =>
      shareTransaction(calls, this.#committer, this.#committer.parking)
    // The groups that have to run again, as a stack.
    const groups = (await this.#runGroup(this.#takeEncoded() ?? (await share(this.#takeFirst())))).reverse()
    for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
      for (const again of (await this.#runGroup(await share(group))).reverse()) groups.push(again)
    }
  }

  #newAccumulator(): Accumulator {
    return new Accumulator((topic) => {
      const partitionCount = this.#committer.knownPartitionCount(topic)
      return partitionCount === undefined
        ? undefined
        : { partitionCount, maxBatchBytes: this.#committer.maxBatchBytes(topic) }
    })
  }

  /** The encoded calls, if they may run as they are. Otherwise they are read back, and wait in front of the others. */
  #takeEncoded(): Accumulator | undefined {
    const encoded = this.#encoded
    if (encoded === undefined) return undefined
    const most = this.#size.bytes
    const next = this.#waiting[0]?.prepared.bytes ?? Number.POSITIVE_INFINITY
    const fits = encoded.callCount === 1 || encoded.bytes <= most
    const isFull = encoded.bytes + next > most || encoded.bytes > most / 2
    let mayRun = fits && isFull && this.#committer.parking.isEmpty
    for (const [topic, { partitionCount }] of encoded.topics) {
      mayRun &&= partitionCount === this.#committer.knownPartitionCount(topic)
    }
    this.#encoded = undefined
    if (mayRun) return encoded
    this.#waiting = encoded.readBack().concat(this.#waiting)
    return undefined
  }

  /** The first call, and those behind it that fit into the same transaction. */
  #takeFirst(): WaitingCall[] {
    let bytes = 0
    const end = this.#waiting.findIndex(({ prepared }, index) => {
      bytes += prepared.bytes
      return index > 0 && bytes > this.#size.bytes
    })
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : end)
  }

  /** Runs one transaction and settles its calls. Returns those that have to run again, in groups and in order. */
  async #runGroup(shared: Accumulator): Promise<WaitingCall[][]> {
    if (shared.callCount === 0) return []
    try {
      let resolveCalls = (): void => undefined
      await this.#size.learnFrom(shared.bytes, () =>
        this.#committer.commit(shared.entries, shared.offsets, (appended) => {
          resolveCalls = shared.reportAppended(appended)
        }),
      )
      resolveCalls()
      return []
    } catch (error) {
      if (error instanceof TransactionFailure && error.reason.kind === 'refused') {
        const { refusals } = error.reason
        const calls = shared.readBack()
        const again = sortOut(shared, calls, refusals, (call, refusal) => this.#postponed(call, refusal))
        if (calls.some((call, index) => again[0]?.[index] !== call)) return again
        // No call is at fault, for example because the lease in the same transaction was refused: to run again now would not help.
        const [refusal] = refusals
        const later = calls.flatMap((call) => {
          const postponed = refusal && this.#postponed(call, refusal)
          if (postponed === undefined) rejectCall(call, refusal === undefined ? error : refusedError(refusal))
          return postponed ?? []
        })
        return [later]
      }
      shared.reject(error)
      return []
    }
  }

  /** The call with a wait, if it was refused for a topic that the coordinator may not have heard of yet. */
  #postponed(call: WaitingCall, refusal: Refusal): WaitingCall | undefined {
    if (!isUnknownTopic(refusal.kafkaCode)) return undefined
    const next = this.#committer.waits.afterRefusal(refusal.topic, call.refused?.since)
    return next && { ...call, wait: next.wait, refused: { since: next.since, error: refusedError(refusal) } }
  }
}

/**
 * Rejects the calls at fault and returns the others, grouped for further transactions. Where the broker did not say which of what was written
 * to a partition it refuses, each call that wrote there gets a transaction of its own.
 */
function sortOut(
  shared: Accumulator,
  calls: readonly WaitingCall[],
  refusals: readonly Refusal[],
  postponed: (call: WaitingCall, refusal: Refusal) => WaitingCall | undefined,
): WaitingCall[][] {
  const groups: WaitingCall[][] = []
  let lastIsShared = false
  calls.forEach((call, index) => {
    const fault = faultOf(call, shared.placesOf(index), refusals)
    // A postponed call keeps its place, so that only later calls are parked behind it.
    const later = fault && postponed(call, fault.refusal)
    if (fault === undefined || later !== undefined) {
      if (lastIsShared) groups.at(-1)?.push(later ?? call)
      else groups.push([later ?? call])
      lastIsShared = true
    } else if (fault.isCertain || calls.length === 1) {
      rejectCall(call, refusedError(fault.refusal))
    } else {
      groups.push([call])
      lastIsShared = false
    }
  })
  return groups
}

interface Fault {
  readonly refusal: Refusal
  /** False where the broker did not say which of what was written to the partition it refuses. */
  readonly isCertain: boolean
}

/** What a call is at fault for; a certain fault if there is one. */
function faultOf(call: WaitingCall, places: readonly Place[], refusals: readonly Refusal[]): Fault | undefined {
  const faults = refusals
    .filter((refusal) =>
      refusal.consumerGroupId === undefined ? isRecordOf(places, refusal) : isOffsetOf(call, refusal),
    )
    .map((refusal) => ({ refusal, isCertain: refusal.isPartitionRefused || refusal.recordIndexes.length > 0 }))
  return faults.find(({ isCertain }) => isCertain) ?? faults[0]
}

/** Whether a call wrote a record that was refused, or wrote to the partition where no record was named. */
function isRecordOf(places: readonly Place[], refusal: Refusal): boolean {
  const { recordIndexes } = refusal
  return places.some(({ topic, partition, index }) => {
    const isThere = topic === refusal.topic && partition === refusal.partition
    return isThere && (recordIndexes.length === 0 || recordIndexes.includes(index))
  })
}

function isOffsetOf({ prepared: { offsets } }: WaitingCall, refusal: Refusal): boolean {
  return (
    offsets?.consumerGroupId === refusal.consumerGroupId &&
    offsets?.topics.some(
      ({ topic, partitions }) =>
        topic === refusal.topic && partitions.some(({ partition }) => partition === refusal.partition),
    ) === true
  )
}

export function refusedError(refusal: Refusal): Error {
  const { topic, partition, consumerGroupId, kafkaCode, error } = refusal
  if (error !== undefined) return error
  const what = consumerGroupId === undefined ? 'a record for' : `what group '${consumerGroupId}' was to commit for`
  const cause = missingPermissionOf(refusal)
  const message = `The broker refused ${what} ${topic}-${partition}: ${(cause ?? refusal).message}`
  return coordinationError('REFUSED', message, { topic, partition, kafkaCode }, { cause })
}
