/** Computes what an update counts in the `MemoryBudget`. Pure. */
import type { DurableSettings } from '../options.js'
import type { MethodKey } from './memory-budget.js'
import type { Update } from './update.js'

/** Returns 0 for a message, because its slot already counts its memory. */
export function bytesInUse({ caller }: Update, stateBytes: number): number {
  return caller.delivery === undefined ? stateBytes + (caller.call?.inputBytes ?? 0) : 0
}

/** All updates of a fleet count as one method, because each may pass a new closure. */
export function methodKeyOf({ caller }: Update, settings: DurableSettings): MethodKey {
  return caller.call?.code ?? settings
}

/** Roughly the memory of a decoded state. Small objects take several times as much as their encoded form. */
export function decodedBytes(state: object, encodedBytes: number): number {
  const unseen: unknown[] = [state]
  let bytes = 0
  // A codec's state may have cycles.
  while (unseen.length > 0 && bytes < 32 * encodedBytes) {
    const value = unseen.pop()
    bytes += 8
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    bytes += 32
    for (const part of value instanceof Map || value instanceof Set ? value.values() : Object.values(value))
      unseen.push(part)
  }
  return Math.max(bytes, encodedBytes)
}
