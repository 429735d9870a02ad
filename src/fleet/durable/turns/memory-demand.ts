/** Computes what the calls of an entity need from the `MemoryBudget`. Pure. */
import type { Demand } from './memory-budget.js'
import { type Call, isInner } from './queued-call.js'
import type { LoadedEntity } from './storage.js'
import type { Update } from './update.js'

/** An input or a state of this size takes no more memory than its call. */
const smallBytes = 4_096

export function demandOf(waiting: readonly Call[], isLoaded: boolean): Demand {
  if (waiting.some(isInner)) return 'inner'
  const next = waiting[0]
  const hasLargeInput = next !== undefined && inputBytesOf(next.update) > smallBytes
  return !isLoaded || hasLargeInput ? 'heavy' : 'light'
}

export function isLarge({ state }: LoadedEntity): boolean {
  return (state?.value.length ?? 0) > smallBytes
}

/** Returns 0 for a message, because its slot already counts its memory. */
export function bytesInUse(update: Update, stateBytes: number): number {
  return update.caller.delivery === undefined ? stateBytes + inputBytesOf(update) : 0
}

function inputBytesOf({ caller }: Update): number {
  return caller.call?.inputBytes ?? 0
}
