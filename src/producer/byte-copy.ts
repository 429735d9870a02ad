/**
 * Copies keys and values into shared slabs of memory.
 *
 * Each piece of memory outside the heap costs the garbage collector more than the copy does. Node's own pool has 8 KiB,
 * so it needs a new piece for every few records. A slab is freed with the last of its records, and is never written
 * twice.
 */
import type { FieldHeader } from '../kafka/wire/bytes/record-buffer.js'
import type { PreparedSend } from './records.js'

const slabBytes = 256 * 1024
const maxSharedBytes = slabBytes / 8

let slab = Buffer.alloc(0)
let memory = slab.buffer
let used = 0

/** Text becomes UTF-8. */
export function copyOf(value: string | Uint8Array): Uint8Array {
  const isText = typeof value === 'string'
  const maxBytes = isText ? 3 * value.length : value.length
  if (maxBytes > maxSharedBytes) return Buffer.from(value)
  if (used + maxBytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(slabBytes)
    memory = slab.buffer
    used = 0
  }
  if (!isText) slab.set(value, used)
  const copy = Buffer.from(memory, used, isText ? slab.write(value, used) : maxBytes)
  used += copy.length
  return copy
}

/** The sends with copies of the caller's bytes. */
export function copiesOf(sends: readonly PreparedSend[]): readonly PreparedSend[] {
  const copyOfHeader = ([name, value]: FieldHeader): FieldHeader => [name, value === null ? null : copyOf(value)]
  return sends.map(({ topic, partitionsNamed, isDated, isUnplaced, isFromMailbox, messages }) => ({
    topic,
    messages: messages.map(({ partition, key, value, headers, timestamp }) => ({
      partition,
      key: key && copyOf(key),
      value: value === null ? null : copyOf(value),
      headers: headers.length === 0 ? headers : headers.map(copyOfHeader),
      timestamp,
    })),
    partitionsNamed,
    isDated,
    isUnplaced,
    isFromMailbox,
  }))
}
