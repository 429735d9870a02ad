import { isCoordinationError } from '../../src/index.js'

/** The code of a `CoordinationError`. Anything else comes as text, so that a failed assertion shows it. */
export function codeOf(error: unknown): string {
  return isCoordinationError(error) ? error.code : String(error)
}
