/** The body of a message or a timer that runs a method. `golden-vectors/calls.md` describes it. */

const reservedKey = '$mandate'

/** The name of the timer that deletes a forgotten entity. */
export const erasureTimer: string = reservedKey

export type Instruction =
  | { readonly kind: 'method'; readonly method: string; readonly input: unknown }
  /** `digest` is that of the state with which the entity was left. */
  | { readonly kind: 'erase'; readonly digest: string }
  /** A later release may give the reserved key further meanings. */
  | { readonly kind: 'unknown' }

export function methodBody(method: string, input: unknown): object {
  return { [reservedKey]: { method, input } }
}

export function erasureBody(digest: string): object {
  return { [reservedKey]: { erase: digest } }
}

/** Undefined for a body without the reserved key. */
export function instructionIn(body: unknown): Instruction | undefined {
  if (typeof body !== 'object' || body === null || !(reservedKey in body)) return undefined
  const { method, input, erase }: Readonly<Record<string, unknown>> = Object(body[reservedKey])
  if (typeof method === 'string') return { kind: 'method', method, input }
  return typeof erase === 'string' ? { kind: 'erase', digest: erase } : { kind: 'unknown' }
}

/** The start of the name of the method that a body runs, for people. */
export function methodIn(body: unknown): string | undefined {
  const instruction = instructionIn(body)
  return instruction?.kind === 'method' ? [...instruction.method.slice(0, 200)].slice(0, 100).join('') : undefined
}
