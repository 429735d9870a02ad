/**
 * Finds the partitions for calls that could not be encoded when they were made, and puts those that may run into one
 * transaction.
 */
import { coordinationError } from '../base/errors.js'
import { Accumulator } from './accumulator.js'
import type { Call } from './call.js'
import { placeMessages, unplaceMessages } from './message-places.js'
import type { ParkedCalls } from './parked-calls.js'
import type { PreparedSend } from './records.js'
import { type TopicFacts, TopicWait } from './topic-waits.js'

/**
 * Encodes the calls whose partitions exist, and rejects the others. `parked` is offered each call in order, and keeps
 * those that may not run yet.
 */
export async function shareTransaction(
  calls: readonly Call[],
  topics: TopicFacts,
  parked?: ParkedCalls,
): Promise<Accumulator> {
  for (const call of calls) unplaceMessages(call)
  const sends = calls.flatMap(allSends)
  const unplaced = sends.filter(({ isUnplaced }) => isUnplaced === true)
  const layoutOf = unplaced.length === 0 ? () => undefined : await askEach(unplaced, (topic) => topics.layoutOf(topic))
  const shapeOf = await askEach(sends, (topic, atLeast) => topics.shapeOf(topic, atLeast))
  const shared = new Accumulator(shapeOf)
  for (const call of calls) {
    if (parked?.holdBack(call) === true) continue
    try {
      placeMessages(call, layoutOf)
      for (const send of allSends(call)) checkPartitions(send, shapeOf(send.topic).partitionCount)
    } catch (error) {
      if (error instanceof TopicWait && parked !== undefined) {
        call.wait = error
        parked.park(call)
      } else call.fail(error)
      continue
    }
    shared.add(call)
  }
  return shared
}

/** Each topic is asked for once, also where the response is an error. The result throws that error. */
async function askEach<T>(
  sends: readonly PreparedSend[],
  ask: (topic: string, atLeast: number) => Promise<T>,
): Promise<(topic: string) => T> {
  const named = new Map<string, number>()
  for (const { topic, partitionsNamed } of sends) {
    if (partitionsNamed > (named.get(topic) ?? -1)) named.set(topic, partitionsNamed)
  }
  const results = await Promise.allSettled([...named].map(([topic, atLeast]) => ask(topic, atLeast)))
  const byTopic = new Map([...named.keys()].map((topic, index) => [topic, results[index]]))
  return (topic) => {
    const result = byTopic.get(topic)
    if (result?.status !== 'fulfilled') throw result?.reason
    return result.value
  }
}

/** @throws `REFUSED` (Kafka code 3) if a message names a partition that the topic does not have. */
export function checkPartitions({ topic, partitionsNamed }: PreparedSend, partitionCount: number): void {
  if (partitionsNamed <= partitionCount) return
  const partition = partitionsNamed - 1
  const message = `Topic '${topic}' has ${partitionCount} partitions, there is no partition ${partition}; partitions are numbered from 0`
  throw coordinationError('REFUSED', message, { topic, partition, kafkaCode: 3 })
}

function allSends({ sends, own }: Call): readonly PreparedSend[] {
  return own.length === 0 ? sends : [...sends, ...own]
}
