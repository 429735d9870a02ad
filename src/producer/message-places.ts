/** Puts messages to entities into the partitions of their entities, once the layout of their state topic is known. */
import { entityBytesOf } from '../format/fleet/message.js'
import { keyPartition } from '../format/partition.js'
import type { Call } from './call.js'
import type { PreparedSend } from './records.js'

/** Gives the partition count by which a state topic places its keys, or undefined if that is not known yet. */
export type StoredCountOf = (topic: string) => number | undefined

/** False if a message is left without a partition. @throws what `countOf` throws */
export function placeMessages(call: Call, countOf: StoredCountOf): boolean {
  if (!call.sends.some(isUnplaced)) return true
  call.sends = call.sends.map((send) => (isUnplaced(send) ? placed(send, countOf(send.topic)) : send))
  return !call.sends.some(isUnplaced)
}

function isUnplaced(send: PreparedSend): boolean {
  return send.isUnplaced === true
}

function placed(send: PreparedSend, count: number | undefined): PreparedSend {
  if (count === undefined) return send
  const messages = send.messages.map(({ key, value, headers, timestamp }) => {
    const partition = keyPartition(entityBytesOf(key ?? new Uint8Array()), count)
    return { partition, key, value, headers, timestamp }
  })
  return { topic: send.topic, messages, partitionsNamed: count }
}
