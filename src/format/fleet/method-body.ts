/** The body of a message or a timer that runs a method. `golden-vectors/calls.md` describes it. */
import { coordinationError } from '../../base/errors.js'

const reservedKey = '$mandate'

/** The name of the timer that deletes a forgotten entity. */
export const erasureTimer: string = reservedKey

export type Instruction =
  | { readonly kind: 'method'; readonly method: string; readonly input: unknown }
  /** `digest` is that of the state with which the entity was left. */
  | { readonly kind: 'erase'; readonly digest: string }
  /** A later version of the format may give the reserved key further meanings. */
  | { readonly kind: 'unknown' }

/** The values of the reserved key that a definition has made, or that were read from the topic. */
const trustedValues = new WeakSet<object>()

/** Lets the instruction in this body pass `checkIsData`. */
export function trusted<Body>(body: Body): Body {
  if (hasReservedKey(body)) trustedValues.add(Object(body[reservedKey]))
  return body
}

/** Data is never an instruction: JSON from outside could otherwise run any method. @throws `CONFIG` */
export function checkIsData(body: unknown): void {
  if (!hasReservedKey(body) || trustedValues.has(Object(body[reservedKey]))) return
  const message = `A body has the reserved key ${reservedKey}, so it would run a method; put outside data into a field, as in { data }, or name the method with Definition.message or Definition.timer`
  throw coordinationError('CONFIG', message, { option: 'body', badInput: true })
}

export function methodBody(method: string, input: unknown): object {
  return { [reservedKey]: { method, input } }
}

export function erasureBody(digest: string): object {
  return trusted({ [reservedKey]: { erase: digest } })
}

/** Undefined for a body without the reserved key. */
export function instructionIn(body: unknown): Instruction | undefined {
  if (!hasReservedKey(body)) return undefined
  const { method, input, erase }: Readonly<Record<string, unknown>> = Object(body[reservedKey])
  if (typeof method === 'string') return { kind: 'method', method, input }
  return typeof erase === 'string' ? { kind: 'erase', digest: erase } : { kind: 'unknown' }
}

/** The start of the name of the method that a body runs, for people. */
export function methodIn(body: unknown): string | undefined {
  const instruction = instructionIn(body)
  return instruction?.kind === 'method' ? [...instruction.method.slice(0, 200)].slice(0, 100).join('') : undefined
}

function hasReservedKey(body: unknown): body is { readonly [reservedKey]: unknown } {
  return typeof body === 'object' && body !== null && reservedKey in body
}
