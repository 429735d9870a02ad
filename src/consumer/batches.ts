/** `read`: the batches of a loop, as users get them. */
import { leavable } from '../base/leavable.js'
import { offsetsOf } from './cursor.js'
import { Loop, type Taken } from './loop.js'
import { type GroupBatch, messageOf, type ReadBatch } from './messages.js'
import type { ReadPlan } from './options.js'
import type { ReadOwner } from './owner.js'

/** Ends a loop that the user has left. It never reaches the user. */
const left = new Error('The loop was left')

/** With a group in the plan, each batch is a `GroupBatch`. */
export function batchesOf(owner: ReadOwner, plan: ReadPlan): AsyncIterableIterator<ReadBatch> {
  const loop = new Loop(owner, plan)
  return leavable(iterate(loop, plan), () => loop.end(left))
}

async function* iterate(loop: Loop, plan: ReadPlan): AsyncGenerator<ReadBatch> {
  // A function of its own, because a variable of the generator would keep the last batch while the loop waits.
  const held: ReadBatch[] = []
  const fetchNext = async (): Promise<boolean> => {
    const taken = await loop.next()
    if (taken !== undefined && taken.records.length > 0) held.push(batchOf(taken, plan))
    return taken !== undefined
  }
  try {
    await loop.open()
    while (await fetchNext()) if (held.length > 0) yield held.pop() as ReadBatch
  } catch (error) {
    if (error !== left) throw error
  } finally {
    loop.end()
  }
}

function batchOf({ buffer, records }: Taken, { groupId, keepsNullHeaders }: ReadPlan): ReadBatch | GroupBatch {
  const { topic, partition } = buffer.source
  const messages = records.map((record) => messageOf(record, keepsNullHeaders))
  const batch = { topic, partition, messages, nextOffset: buffer.position.offset.toString() }
  return groupId === undefined ? batch : { ...batch, offsets: offsetsOf(groupId, [buffer]) }
}
