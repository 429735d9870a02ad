/** Finds the partitions for calls that could not be encoded when they were made, and puts those that may run into one transaction. */
import { coordinationError } from '../base/errors.js'
import { Accumulator } from './accumulator.js'
import type { PreparedSend } from './records.js'
import { type PreparedCall, rejectCall, type WaitingCall } from './send-call.js'
import { TopicWait } from './topic-waits.js'

export interface Topics {
  /** @throws a `TopicWait` where the count is not known yet. */
  partitionCount(topic: string, atLeast: number): Promise<number>
  maxBatchBytes(topic: string): number
}

/** Where calls wait that may not run yet. */
export interface Parking {
  readonly isEmpty: boolean
  /** Parks or rejects a call that may not run now. False if it may. */
  takes(call: WaitingCall): boolean
  park(call: WaitingCall): void
}

/** Each topic is asked for once, also where the answer is an error. The result throws that error. */
async function countPartitions(topics: Topics, named: ReadonlyMap<string, number>): Promise<(topic: string) => number> {
  const counts = new Map<string, PromiseSettledResult<number>>()
  await Promise.all(
    [...named].map(async ([topic, atLeast]) => {
      const [count] = await Promise.allSettled([topics.partitionCount(topic, atLeast)])
      counts.set(topic, count)
    }),
  )
  return (topic) => {
    const count = counts.get(topic)
    if (count?.status !== 'fulfilled') throw count?.reason
    return count.value
  }
}

/** Encodes the calls whose partitions exist, and rejects the others. `parking` is offered each call in order, and keeps those that may not run yet. */
export async function shareTransaction(
  waiting: readonly WaitingCall[],
  topics: Topics,
  parking?: Parking,
): Promise<Accumulator> {
  const named = new Map<string, number>()
  for (const { prepared } of waiting) {
    for (const { topic, partitionsNamed } of allSends(prepared)) {
      if (partitionsNamed > (named.get(topic) ?? -1)) named.set(topic, partitionsNamed)
    }
  }
  const countOf = await countPartitions(topics, named)
  const shared = new Accumulator((topic) => ({
    partitionCount: countOf(topic),
    maxBatchBytes: topics.maxBatchBytes(topic),
  }))
  for (const call of waiting) {
    if (parking?.takes(call) === true) continue
    try {
      for (const send of allSends(call.prepared)) checkPartitions(send, countOf(send.topic))
    } catch (error) {
      if (error instanceof TopicWait && parking !== undefined) parking.park({ ...call, wait: error })
      else rejectCall(call, error)
      continue
    }
    shared.add(call)
  }
  return shared
}

/** @throws `REFUSED` (Kafka code 3) if a message names a partition that the topic does not have. */
export function checkPartitions({ topic, partitionsNamed }: PreparedSend, partitionCount: number): void {
  if (partitionsNamed <= partitionCount) return
  const partition = partitionsNamed - 1
  throw coordinationError(
    'REFUSED',
    `Topic '${topic}' has ${partitionCount} partitions, there is no partition ${partition}`,
    { topic, partition, kafkaCode: 3 },
  )
}

function allSends({ sends, own }: PreparedCall): readonly PreparedSend[] {
  return own.length === 0 ? sends : [...sends, ...own]
}
