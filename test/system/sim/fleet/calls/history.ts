/** What the callers of the world `calls` have asked for and were told, and what the raw log says has taken effect. */
import { committedIn, textOf } from '../ledger.js'
import { effectsTopic } from '../names.js'
import type { FleetWorld } from '../world.js'

/** The input of a method. It may take effect once, however many calls and attempts carry it. */
export interface Order {
  readonly number: number
  readonly entity: string
  /** The method throws by chance, so one attempt may fail and another succeed. */
  readonly isFlaky?: boolean
  readonly pauseMs?: number
  readonly forgets?: boolean
  /** The method awaits a call with this order first. */
  readonly inner?: Order
  /** The result is too large to stay in memory. */
  readonly isLarge?: boolean
  /** The call goes to a method that some members lack. */
  readonly isNew?: boolean
  readonly next?: { readonly by: 'message' | 'timer'; readonly afterMs: number; readonly order: Order }
}

export type Request =
  | { readonly kind: 'read' | 'forget'; readonly entity: string; readonly order?: undefined; readonly id?: undefined }
  | { readonly kind: 'method'; readonly entity: string; readonly order: Order; readonly id?: string | undefined }

/** `began` and `ended` are numbers of events. */
export type Call = Request & {
  readonly name: string
  readonly began: number
  ended: number
  /** `threw` and `refused` promise that the call never takes effect. */
  outcome: 'unknown' | 'returned' | 'threw' | 'refused'
  /** The state that its result, or the error of its method, showed. */
  saw?: string | undefined
}

/** The record that each run of a method sends. `saw` is the state before it. */
export interface Effect {
  readonly order: Order
  readonly saw: readonly number[]
}

/** The effects of one entity are in the order of its turns. */
export function committedEffects({ logs }: FleetWorld): readonly Effect[] {
  logs.gather()
  return committedIn(logs.of(effectsTopic, 0))
    .toSorted((one, next) => Number(one.offset - next.offset))
    .map(({ value }) => JSON.parse(textOf(value)))
}
