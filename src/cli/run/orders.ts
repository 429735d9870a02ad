/**
 * Encodes and decodes the orders that `run` sends to its watchdog, as JSON.
 *
 * A deploy can replace the package while `run` runs. The watchdog of another release then reads these orders, so their
 * fields keep the names of 1.1.0.
 */
import type { StopState } from './descendants.js'
import type { Family, Relative } from './stop-rules.js'

export interface Orders {
  readonly state: StopState
  readonly graceMs: number
}

interface WrittenState extends Omit<StopState, 'commandVariables' | 'family'> {
  readonly marks: StopState['commandVariables']
  readonly family: Omit<Family, 'relatives'> & {
    readonly relatives: readonly (Omit<Relative, 'sigterm'> & { readonly term: Relative['sigterm'] })[]
  }
}

export function encodeOrders({ state: { commandVariables, family, ...rest }, graceMs }: Orders): string {
  const relatives = family.relatives.map(({ sigterm, ...relative }) => ({ ...relative, term: sigterm }))
  const state: WrittenState = { ...rest, marks: commandVariables, family: { ...family, relatives } }
  return JSON.stringify({ state, graceMs })
}

export function decodeOrders(text: string): Orders {
  const { state, graceMs }: { state: WrittenState; graceMs: number } = JSON.parse(text)
  const { marks, family, ...rest } = state
  const relatives = family.relatives.map(({ term, ...relative }) => ({ ...relative, sigterm: term }))
  return { state: { ...rest, commandVariables: marks, family: { ...family, relatives } }, graceMs }
}
