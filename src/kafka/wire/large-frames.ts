/**
 * Collects a large response of a socket in a buffer that is used again.
 *
 * kafkajs keeps all chunks of a response and then joins them. Both take new memory, whose page faults cost a read of
 * markers more than their decoding.
 */
import { isBorrowed } from './bytes/borrowing.js'

const sizeBytes = 4
const leastBytes = 64 * 1024
/** This limit lies above the largest response that a read of markers asks for. */
const mostBytes = 5 * 1024 * 1024

export class LargeFrames {
  readonly #deliver: (frame: Buffer) => void
  /** Held weakly, so that a link that has caught up keeps no buffer. */
  #spare: WeakRef<Buffer> | undefined
  #open: { readonly memory: Buffer; readonly length: number; filled: number } | undefined

  /** `deliver` gets a frame without its size, and must `borrow` it to keep a view of it. */
  constructor(deliver: (frame: Buffer) => void) {
    this.#deliver = deliver
  }

  /** Returns the part of the chunk that belongs to no large frame. `isAtStart`: no other frame was begun before it. */
  take(chunk: Buffer, isAtStart: boolean): Buffer {
    let from = 0
    if (this.#open === undefined) {
      const length = isAtStart && chunk.length >= sizeBytes ? chunk.readInt32BE(0) : 0
      if (length < leastBytes || length > mostBytes) return chunk
      this.#open = { memory: this.#memoryFor(length), length, filled: 0 }
      from = sizeBytes
    }
    const open = this.#open
    const end = Math.min(chunk.length, from + open.length - open.filled)
    open.filled += chunk.copy(open.memory, open.filled, from, end)
    if (open.filled === open.length) {
      this.#open = undefined
      this.#deliver(open.memory.subarray(0, open.length))
    }
    return chunk.subarray(end)
  }

  #memoryFor(length: number): Buffer {
    const spare = this.#spare?.deref()
    if (spare !== undefined && spare.length >= length && !isBorrowed(spare)) return spare
    // The responses of one read differ a little in size.
    const memory = Buffer.allocUnsafeSlow(length + leastBytes)
    this.#spare = new WeakRef(memory)
    return memory
  }
}
