/** What the row of a run may say about the error that ended it. Pure. */
import { publicErrorsOf } from '../base/public-failure.js'
import { orUndefined, thrownText } from '../base/thrown.js'
import { maxTextBytes } from '../format/fleet/tagged-fields.js'
import type { RunFailure } from '../format/notes/failure.js'

/** The error and three causes. */
const maxErrors = 4

/** A job of `mandate run` throws this, so that its run stores the command's exit code or signal. */
export class CommandFailure extends Error {
  /** The exit code, or the name of the signal. */
  readonly status: number | string

  constructor(status: number | string) {
    super(`The command ended with ${status}; see its output for the cause`)
    this.status = status
  }
}

/** Never throws, whatever the job has thrown. */
export function failureOf(thrown: unknown, options: { readonly storeErrorText?: boolean | undefined }): RunFailure {
  const text = options.storeErrorText === true ? { text: cutText(thrownText(thrown)) } : {}
  const status = orUndefined(() => (thrown instanceof CommandFailure ? thrown.status : undefined))
  if (status === undefined) return { errors: publicErrorsOf(thrown).slice(0, maxErrors), ...text }
  return { errors: [], ...(typeof status === 'number' ? { exitCode: status } : { signal: status }), ...text }
}

/** `encodeInto` writes only whole characters, and U+FFFD for a lone surrogate. */
function cutText(text: string): string {
  const bytes = Buffer.alloc(maxTextBytes)
  return bytes.toString('utf8', 0, new TextEncoder().encodeInto(text, bytes).written)
}
