/** Finds the partitions for calls that could not be encoded when they were made, and puts those that may run into one transaction. */
import { coordinationError } from '../base/errors.js'
import { Accumulator } from './accumulator.js'
import type { Call } from './call.js'
import type { ParkedCalls } from './parked-calls.js'
import type { PreparedSend } from './records.js'
import { type TopicShape, TopicWait } from './topic-waits.js'

/** @throws a `TopicWait` where the partitions are not known yet. */
type AskShape = (topic: string, atLeast: number) => Promise<TopicShape>

/** Encodes the calls whose partitions exist, and rejects the others. `parked` is offered each call in order, and keeps those that may not run yet. */
export async function shareTransaction(
  calls: readonly Call[],
  ask: AskShape,
  parked?: ParkedCalls,
): Promise<Accumulator> {
  const shapeOf = await shapesFor(calls, ask)
  const shared = new Accumulator(shapeOf)
  for (const call of calls) {
    if (parked?.holdBack(call) === true) continue
    try {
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

/** Each topic is asked for once, also where the answer is an error. The result throws that error. */
async function shapesFor(calls: readonly Call[], ask: AskShape): Promise<(topic: string) => TopicShape> {
  const named = new Map<string, number>()
  for (const call of calls) {
    for (const { topic, partitionsNamed } of allSends(call)) {
      if (partitionsNamed > (named.get(topic) ?? -1)) named.set(topic, partitionsNamed)
    }
  }
  const answers = await Promise.allSettled([...named].map(([topic, atLeast]) => ask(topic, atLeast)))
  const shapes = new Map([...named.keys()].map((topic, index) => [topic, answers[index]]))
  return (topic) => {
    const shape = shapes.get(topic)
    if (shape?.status !== 'fulfilled') throw shape?.reason
    return shape.value
  }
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

function allSends({ sends, own }: Call): readonly PreparedSend[] {
  return own.length === 0 ? sends : [...sends, ...own]
}
