/**
 * Gives the errors of public calls the lines of the program that called. An error that is made when a broker responds
 * has a stack that begins in the socket, so it names no line of that program.
 */
import { CoordinationError, isCoordinationError } from './errors.js'

/**
 * A copy of a library error whose stack names who awaits the call. It has to be made within the async function that was
 * called, after its `await`: only there does V8 know the awaiting functions, at no cost for calls that succeed. `kept`
 * is given back as it is: the reason of a signal is recognised by its identity.
 */
export function withCallerLines(error: unknown, kept?: unknown): unknown {
  if (!isCoordinationError(error) || error === kept) return error
  const copy = CoordinationError.of(error.code, error.message, { ...error }, { cause: error.cause })
  Error.captureStackTrace(copy, withCallerLines)
  return copy
}

/**
 * For a call that is no async function: resolve its promise with this one, at once. V8 follows the link between the two
 * promises to those who await the call. That link is made one microtask later.
 */
export async function rejectedWithCallerLines(error: unknown): Promise<never> {
  await Promise.resolve()
  await Promise.resolve()
  throw withCallerLines(error)
}
