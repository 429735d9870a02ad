/**
 * Sends each record batch to the leader of its partition, and repeats it byte for byte until the response is final (I9,
 * unknown outcome).
 *
 * Each leader gets one request with all its partitions, unless that is known to be too large for it. The caller has
 * assigned the sequence numbers.
 */

import { batchBytesOf } from './batches.js'
import type { Cluster } from './cluster.js'
import { RequestFailure } from './connection.js'
import { type Deadline, isPast, pause, requestDeadline } from './deadline.js'
import {
  dispositionOf,
  isOutOfSequence,
  isTooLarge,
  kafkaErrorName,
  refusalError,
  sizeSettingOf,
} from './error-table.js'
import { throwIfPermanent } from './failures.js'
import type { PartitionLeader } from './metadata.js'
import type { ProducedBatch } from './record-types.js'
import { backoffMs, failureToReport } from './retry.js'

export interface PartitionBatch {
  readonly topic: string
  readonly partition: number
  readonly batch: ProducedBatch
}

/** The final response to one batch. */
export type ProduceOutcome =
  | { readonly kind: 'appended'; readonly baseOffset: bigint }
  | { readonly kind: 'fenced' }
  /** The broker does not know the batch's transaction. One more AddPartitionsToTxn shows if the token is fenced. */
  | { readonly kind: 'check-fence'; readonly errorCode: number }
  | {
      readonly kind: 'refused'
      readonly errorCode: number
      readonly message: string
      /** Indexes of the records at fault, where the broker named them. */
      readonly recordIndexes: readonly number[]
      /** An earlier attempt to send the batch got no response. */
      readonly responseLost: boolean
      /** The batch was not sent, because the broker takes no request of its size. */
      readonly isAboveLimit?: boolean
    }
  | {
      readonly kind: 'permanent'
      readonly error: Error
      /** The broker refused the batch for its sequence number, and no copy of it can still arrive. */
      readonly isOutOfSequence?: boolean
    }
  /** The deadline passed; `mayBeAppended` when a sending of it was written. */
  | { readonly kind: 'no-response'; readonly mayBeAppended: boolean; readonly message: string; readonly cause: unknown }

/**
 * The part of a request's time for which the broker may wait for its replicas. It then responds, so that the client's
 * own deadline does not reset a channel on which other roles have requests.
 */
const brokersShare = 0.8

/**
 * One connection that closes within this time is no reason to suspect a request's size, because a retry costs less than
 * a trial.
 */
const quickCloseMs = 1_000
const messageTooLarge = 10
/** About what a request needs for a partition beside its topic's name and its batch. */
const partitionOverheadBytes = 16

interface Pending {
  readonly index: number
  readonly target: PartitionBatch
  responseLost: boolean
  written: boolean
  problem: { readonly message: string; readonly cause: unknown }
}

/**
 * Produces every batch and returns their outcomes in the same order. Batches of one call go to distinct partitions.
 * `meanwhile` is called while the brokers work.
 */
export async function produceUntilResponse(
  cluster: Cluster,
  transactionalId: string | null,
  batches: readonly PartitionBatch[],
  deadline: Deadline,
  meanwhile?: () => void,
): Promise<readonly ProduceOutcome[]> {
  const { runtime, metadata } = cluster
  const outcomes = new Map<number, ProduceOutcome>()
  let pending: Pending[] = batches.map((target, index) => ({
    index,
    target,
    responseLost: false,
    written: false,
    problem: { message: 'the request was never sent', cause: undefined },
  }))
  for (let attempt = 0; ; attempt++) {
    // The deadline may have passed while this process was suspended; nothing may be written then.
    if (isPast(runtime, deadline)) break
    const byLeader = new Map<number, { leader: PartitionLeader; pending: Pending[] }>()
    for (const entry of pending) {
      const leader = await findLeader(cluster, entry, deadline)
      if (leader === undefined) continue
      const group = byLeader.get(leader.node.id) ?? { leader, pending: [] }
      group.pending.push(entry)
      byLeader.set(leader.node.id, group)
    }
    const inFlight = Promise.all(
      [...byLeader.values()].map(({ leader, pending: group }) =>
        (cluster.requestLimits.of(leader.node) === undefined ? produceOnce : produceWithinLimit)(
          cluster,
          transactionalId,
          leader,
          group,
          deadline,
          outcomes,
        ),
      ),
    )
    meanwhile?.()
    await inFlight
    pending = pending.filter(({ index }) => !outcomes.has(index))
    if (pending.length === 0 || deadline.signal?.aborted === true) break
    for (const { target } of pending) metadata.forget(target.topic, target.partition)
    await pause(runtime, backoffMs(runtime, attempt), { expiresAt: deadline.expiresAt })
  }
  for (const { index, target, written, problem } of pending) {
    outcomes.set(index, {
      kind: 'no-response',
      mayBeAppended: written,
      message: `Produce to ${target.topic}-${target.partition} timed out: ${problem.message}`,
      cause: problem.cause,
    })
  }
  return batches.map((_batch, index) => {
    const outcome = outcomes.get(index)
    if (outcome === undefined) throw new Error(`batch ${index} has no outcome`)
    return outcome
  })
}

async function findLeader(
  { metadata, runtime, requestTimeoutMs }: Cluster,
  entry: Pending,
  deadline: Deadline,
): Promise<PartitionLeader | undefined> {
  const { topic, partition } = entry.target
  try {
    const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
    const leader = await metadata.leaderOf(topic, partition, { expiresAt })
    if (leader === undefined) entry.problem = { message: 'its partition has no leader', cause: undefined }
    return leader
  } catch (error) {
    if (!(error instanceof RequestFailure)) throw error
    trackFailure(entry, error, isPast(runtime, deadline))
    return undefined
  }
}

function trackFailure(entry: Pending, failure: RequestFailure, isAtDeadline: boolean): void {
  if (failureToReport(entry.problem.cause, failure, isAtDeadline) !== failure) return
  entry.problem = { message: failure.message, cause: failure }
}

/** The bytes that each batch adds to a request. */
function sizesOf({ connection }: Cluster, group: readonly Pending[]): Promise<readonly number[]> {
  return Promise.all(
    group.map(async ({ target: { topic, batch } }) => {
      const compressed = batch.compression === undefined ? undefined : await connection.compressedBytes?.(batch)
      return (compressed ?? batchBytesOf(batch)) + topic.length + partitionOverheadBytes
    }),
  )
}

/**
 * Sends the batches in several requests, one after the other, and leaves out each batch that is too large by itself.
 */
async function produceWithinLimit(
  cluster: Cluster,
  transactionalId: string | null,
  leader: PartitionLeader,
  group: readonly Pending[],
  deadline: Deadline,
  outcomes: Map<number, ProduceOutcome>,
): Promise<void> {
  const { requestLimits, runtime } = cluster
  const sizes = await sizesOf(cluster, group)
  const limit = requestLimits.of(leader.node) ?? Number.POSITIVE_INFINITY
  const requests: { readonly group: Pending[]; bytes: number }[] = []
  for (const [index, entry] of group.entries()) {
    const bytes = sizes[index] ?? 0
    const last = requests.at(-1)
    if (bytes >= limit) outcomes.set(entry.index, aboveLimit(entry, leader, bytes, limit))
    // The broker's true limit lies somewhere below the size that has failed.
    else if (last === undefined || last.bytes + bytes > limit / 2) requests.push({ group: [entry], bytes })
    else {
      last.group.push(entry)
      last.bytes += bytes
    }
  }
  if (requests[0]?.group.length !== group.length) requestLimits.trackUse(leader.node)
  for (const request of requests) {
    if (isPast(runtime, deadline)) return
    await produceOnce(cluster, transactionalId, leader, request.group, deadline, outcomes)
  }
}

function aboveLimit(
  { target, written }: Pending,
  { node }: PartitionLeader,
  bytes: number,
  limit: number,
): ProduceOutcome {
  const message = `Produce to ${target.topic}-${target.partition} has ${bytes} bytes, and broker ${node.id} does not respond to requests of ${limit} bytes; send smaller records, or raise socket.request.max.bytes of the broker and the limit of any proxy`
  // A batch that was written may have been appended all the same (I9, unknown outcome).
  if (written) return { kind: 'no-response', mayBeAppended: true, message, cause: undefined }
  return {
    kind: 'refused',
    errorCode: messageTooLarge,
    message,
    recordIndexes: [],
    responseLost: false,
    isAboveLimit: true,
  }
}

async function produceOnce(
  cluster: Cluster,
  transactionalId: string | null,
  leader: PartitionLeader,
  group: readonly Pending[],
  deadline: Deadline,
  outcomes: Map<number, ProduceOutcome>,
): Promise<void> {
  const { connection, runtime, requestTimeoutMs } = cluster
  const sentAt = runtime.monotonicNow()
  const longestMs = deadline.replicationTimeoutMs ?? requestTimeoutMs
  const expiresAt = requestDeadline(runtime, longestMs, deadline)
  const timeoutMs = Math.max(1, Math.floor((expiresAt - runtime.monotonicNow()) * brokersShare))
  const topics = new Map<string, { partition: number; batch: ProducedBatch }[]>()
  for (const { target } of group) {
    const partitions = topics.get(target.topic) ?? []
    partitions.push({ partition: target.partition, batch: target.batch })
    topics.set(target.topic, partitions)
  }
  try {
    const response = await connection.request(
      leader.node,
      'work',
      {
        api: 'Produce',
        transactionalId,
        timeoutMs,
        topics: [...topics].map(([topic, partitions]) => ({ topic, partitions })),
      },
      { expiresAt, isRenewal: deadline.isRenewal },
    )
    for (const entry of group) {
      const { topic, partition } = entry.target
      const partitionResponse = response.topics
        .find((candidate) => candidate.topic === topic)
        ?.partitions.find((candidate) => candidate.partition === partition)
      entry.written = true
      if (partitionResponse === undefined) {
        entry.responseLost = true
        entry.problem = { message: 'the response does not include the partition', cause: undefined }
        continue
      }
      const resource = `${topic}-${partition}`
      // The message of a record has the details, such as which times the broker takes.
      const reasons = [partitionResponse.errorMessage, partitionResponse.recordErrors[0]?.message].filter(
        (reason) => reason != null,
      )
      const described = [
        `Produce to ${resource} answered ${kafkaErrorName(partitionResponse.errorCode)}`,
        ...reasons,
      ].join(': ')
      switch (dispositionOf('Produce', partitionResponse.errorCode)) {
        case 'ok':
          outcomes.set(entry.index, { kind: 'appended', baseOffset: partitionResponse.baseOffset })
          break
        case 'fenced':
          outcomes.set(entry.index, { kind: 'fenced' })
          break
        case 'check-fence':
          outcomes.set(entry.index, { kind: 'check-fence', errorCode: partitionResponse.errorCode })
          break
        case 'refuse':
          outcomes.set(entry.index, {
            kind: 'refused',
            errorCode: partitionResponse.errorCode,
            message: refusalText(described, partitionResponse.errorCode, entry.target.batch),
            recordIndexes: partitionResponse.recordErrors.map(({ batchIndex }) => batchIndex),
            responseLost: entry.responseLost,
          })
          break
        case 'retry-now':
        case 'retry-later':
        case 'find-again':
          entry.problem = { message: described, cause: undefined }
          break
        case 'absent':
        case 're-read':
        case 'not-attempted':
        case 'permanent':
          outcomes.set(entry.index, {
            kind: 'permanent',
            error: refusalError('Produce', partitionResponse.errorCode, {
              operation: 'Write',
              resource: `topic '${topic}'`,
            }),
            isOutOfSequence: isOutOfSequence(partitionResponse.errorCode) && !entry.responseLost,
          })
          break
      }
    }
  } catch (error) {
    for (const { target } of group) if (target.batch.encoded !== undefined) target.batch.encoded.isPinned = true
    if (!(error instanceof RequestFailure)) throw error
    const isFirstLoss = group.every(({ responseLost }) => !responseLost)
    for (const entry of group) {
      throwIfPermanent(error, { operation: 'Write', resource: `topic '${entry.target.topic}'` })
      if (error.written) entry.responseLost = entry.written = true
      trackFailure(entry, error, isPast(runtime, deadline))
    }
    const topic = group[0]?.target.topic
    if (!error.written || topic === undefined) return
    if (isFirstLoss && error.kind === 'closed' && runtime.monotonicNow() - sentAt < quickCloseMs) return
    const sizes = await sizesOf(cluster, group)
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    const largestBytes = sizes.reduce((most, size) => Math.max(most, size), 0)
    cluster.requestLimits.suspect(leader.node, { topic, bytes, largestBytes, timeoutMs: longestMs })
  }
}

/**
 * Kafka names neither the size of a batch that is too large, nor the setting that limits it. A batch outside a
 * transaction gets its advice from `appendPlain`.
 */
function refusalText(message: string, errorCode: number, batch: ProducedBatch): string {
  if (!isTooLarge(errorCode) || !batch.transactional) return message
  return `${message}, for about ${batchBytesOf(batch)} bytes; send smaller records, or raise ${sizeSettingOf(errorCode)} of the topic`
}
