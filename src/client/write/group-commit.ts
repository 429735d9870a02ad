/**
 * Group commit: calls of `send` that wait while a transaction is in flight share the next one, in call order.
 *
 * A call of which the broker refuses a record or an offset is rejected as a whole, and the others run again in their order. Any other failure
 * rejects all calls of the transaction. A call whose topic may have been made just now is parked.
 */
import { coordinationError } from '../../base/errors.js'
import { isUnknownTopic } from '../../cluster/error-table.js'
import {
  type GroupOffsets,
  missingPermissionOf,
  type PartitionRecords,
  type Refusal,
  TransactionFailure,
} from '../../cluster/transaction.js'
import type { Job } from './lane.js'
import { type Parking, reportAppended, type SharedCalls, shareTransaction, type WaitingCall } from './send-call.js'
import type { TopicWaits } from './topic-waits.js'
import type { TransactionSize } from './transaction-size.js'

export interface GroupCommitter {
  /** Commits records and offsets atomically. `appended` gets the offsets, by entry and record, during the commit. */
  commit(
    entries: readonly PartitionRecords[],
    offsets: readonly GroupOffsets[],
    appended: (offsets: readonly (readonly bigint[])[]) => void,
  ): Promise<unknown>
  /** @throws a `TopicWait` where the count is not known yet. */
  partitionCount(topic: string, atLeast: number): Promise<number>
  readonly parking: Parking
  readonly waits: Pick<TopicWaits, 'afterRefusal'>
}

/** Calls that wait. Each run commits the first of them in one transaction, as many as its size allows. */
export class GroupCommit implements Job {
  readonly #committer: GroupCommitter
  readonly #size: TransactionSize
  readonly #waiting: WaitingCall[] = []

  constructor(committer: GroupCommitter, size: TransactionSize) {
    this.#committer = committer
    this.#size = size
  }

  get isDone(): boolean {
    return this.#waiting.length === 0
  }

  add(call: WaitingCall): void {
    this.#waiting.push(call)
  }

  refuse(error: unknown): void {
    for (const call of this.#waiting.splice(0)) call.reject(error)
  }

  async run(): Promise<void> {
    let groups: readonly WaitingCall[][] = [this.#takeFirst()]
    for (let index = 0; index < groups.length; index++) {
      const group = groups[index] ?? []
      const again = await this.#runGroup(group)
      groups = [...groups.slice(0, index + 1), ...again, ...groups.slice(index + 1)]
    }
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
  async #runGroup(group: readonly WaitingCall[]): Promise<readonly WaitingCall[][]> {
    const shared = await shareTransaction(
      group,
      (topic, atLeast) => this.#committer.partitionCount(topic, atLeast),
      this.#committer.parking,
    )
    const { calls, layout, offsets } = shared
    if (calls.length === 0) return []
    try {
      const bytes = calls.reduce((sum, { prepared }) => sum + prepared.bytes, 0)
      let resolveCalls = (): void => undefined
      await this.#size.learnFrom(bytes, () =>
        this.#committer.commit(layout.entries, offsets, (appended) => {
          resolveCalls = reportAppended(shared, appended)
        }),
      )
      resolveCalls()
      return []
    } catch (error) {
      if (error instanceof TransactionFailure && error.reason.kind === 'refused') {
        const { refusals } = error.reason
        const again = sortOut(shared, refusals, (call, refusal) => this.#postponed(call, refusal))
        if (calls.some((call, index) => again[0]?.[index] !== call)) return again
        // No call is at fault, for example because the lease in the same transaction was refused: to run again now would not help.
        const [refusal] = refusals
        const later = calls.flatMap((call) => {
          const postponed = refusal && this.#postponed(call, refusal)
          if (postponed === undefined) call.reject(refusal === undefined ? error : refusedError(refusal))
          return postponed ?? []
        })
        return [later]
      }
      for (const call of calls) call.reject(error)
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
  shared: SharedCalls,
  refusals: readonly Refusal[],
  postponed: (call: WaitingCall, refusal: Refusal) => WaitingCall | undefined,
): readonly WaitingCall[][] {
  const groups: WaitingCall[][] = []
  let lastIsShared = false
  shared.calls.forEach((call, index) => {
    const fault = faultOf(shared, index, refusals)
    // A postponed call keeps its place, so that only later calls are parked behind it.
    const later = fault && postponed(call, fault.refusal)
    if (fault === undefined || later !== undefined) {
      if (lastIsShared) groups.at(-1)?.push(later ?? call)
      else groups.push([later ?? call])
      lastIsShared = true
    } else if (fault.isCertain || shared.calls.length === 1) {
      call.reject(refusedError(fault.refusal))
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
function faultOf(shared: SharedCalls, call: number, refusals: readonly Refusal[]): Fault | undefined {
  const faults = refusals
    .filter((refusal) => (refusal.consumerGroupId === undefined ? isRecordOf : isOffsetOf)(shared, call, refusal))
    .map((refusal) => ({ refusal, isCertain: refusal.isPartitionRefused || refusal.recordIndexes.length > 0 }))
  return faults.find(({ isCertain }) => isCertain) ?? faults[0]
}

/** Whether a call wrote a record that was refused, or wrote to the partition where no record was named. */
function isRecordOf({ layout }: SharedCalls, call: number, refusal: Refusal): boolean {
  const { topic, partition, recordIndexes } = refusal
  return (layout.places[call] ?? []).some(({ entry, index }) => {
    const target = layout.entries[entry]
    const isThere = target?.topic === topic && target.partition === partition
    return isThere && (recordIndexes.length === 0 || recordIndexes.includes(index))
  })
}

function isOffsetOf({ calls }: SharedCalls, call: number, refusal: Refusal): boolean {
  const offsets = calls[call]?.prepared.offsets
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
