/** `read`: the batches of a loop, as users get them. */
import { offsetsOf } from './cursor.js'
import { Loop, type Taken } from './loop.js'
import { type GroupBatch, messageOf, type ReadBatch } from './messages.js'
import type { ReadPlan } from './options.js'
import type { ReadOwner } from './owner.js'

/** With a group in the plan, each batch is a `GroupBatch`. */
export function batchesOf(owner: ReadOwner, plan: ReadPlan): AsyncIterableIterator<ReadBatch> {
  return iterate(new Loop(owner, plan), plan)
}

async function* iterate(loop: Loop, { groupId }: ReadPlan): AsyncGenerator<ReadBatch> {
  // A function of its own, because a variable of the generator would keep the last batch while the loop waits.
  const held: ReadBatch[] = []
  const fetchNext = async (): Promise<boolean> => {
    const taken = await loop.next()
    if (taken !== undefined && taken.records.length > 0) held.push(batchOf(taken, groupId))
    return taken !== undefined
  }
  try {
    await loop.open()
    while (await fetchNext()) if (held.length > 0) yield held.pop() as ReadBatch
  } finally {
    loop.end()
  }
}

function batchOf({ feed, records }: Taken, groupId: string | undefined): ReadBatch | GroupBatch {
  const { topic, partition } = feed.source
  const batch = { topic, partition, messages: records.map(messageOf), nextOffset: feed.position.offset.toString() }
  return groupId === undefined ? batch : { ...batch, offsets: offsetsOf(groupId, [feed]) }
}
