/** Guards memory that several of a user's values view. The transfer of one to a worker would empty the others. */
import { markAsUntransferable } from 'node:worker_threads'

/** Gives the memory of `bytes` the protection that Node's pool of buffers has, and returns `bytes`. */
export function untransferable(bytes: Buffer): Buffer {
  try {
    markAsUntransferable(bytes.buffer)
  } catch {
    // Bun 1.2 has not implemented the function.
  }
  return bytes
}
