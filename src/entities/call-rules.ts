/** How long a call may take, and how its error reaches the caller. Pure. */
import { CoordinationError, type ErrorCode, isCoordinationError } from '../base/errors.js'
import { describeThrown, fieldOf } from '../base/thrown.js'
import type { DurableSettings } from '../fleet/durable/options.js'
import { reasonIn } from '../format/fleet/attempts.js'
import type { CallError } from '../format/fleet/call.js'

/** No owner runs an attempt with this deadline, so the attempt only asks for the time and for `callMs`. */
export const expired = 0

export const stillQueued = 'it was still queued at its owner'

const maxTextLength = 4_000

/** Leaves time for a failover and a slow method. The call's id lasts at least twice as long. */
export function callMsOf(leaseMs: number, { timeoutMs, idMs }: Pick<DurableSettings, 'timeoutMs' | 'idMs'>): number {
  return Math.ceil(Math.min(2 * leaseMs + timeoutMs, idMs / 2))
}

/** A step ends this much before the wait for it, so that its outcome arrives in time. */
export function marginOf(waitMs: number): number {
  return Math.min(1_000, waitMs / 10)
}

/** An open response of this age gets its next part within so long, even if it has no outcome. */
export function heartbeatMsOf(callMs: number, ageMs: number): number {
  return Math.max(Math.min(2_000, callMs / 12), ageMs / 2)
}

/** All attempts with one deadline run within less than `idMs`, so each finds the id of an earlier one. */
export function isInTime(deadline: number, now: number, idMs: number): boolean {
  return now <= deadline && deadline <= now + 0.75 * idMs
}

/** Even an error of the library loses its details here, because they would describe another call than the caller's. */
export function thrownByMethod(thrown: unknown): CallError {
  const [name, code, { error, reason }] = [fieldOf(thrown, 'name'), codeOf(thrown), describeThrown(thrown)]
  const isOnlyCode = reason === (typeof code === 'number' ? `code ${code}` : code)
  return {
    name: typeof name === 'string' ? name.slice(0, maxTextLength) : 'Error',
    message: error,
    code,
    ...(!isOnlyCode && reasonIn({ reason })),
  }
}

function codeOf(thrown: unknown): CallError['code'] {
  const code = fieldOf(thrown, 'code')
  return typeof code === 'string' ? code.slice(0, maxTextLength) : Number.isFinite(code) ? Number(code) : undefined
}

export function raisedByLibrary(error: unknown): CallError {
  if (!isCoordinationError(error)) return thrownByMethod(error)
  const { name: _name, message: _message, code: _code, ...details } = error.toJSON()
  // The caller may be of another fleet, which would store the key.
  if (error.code === 'REFUSED') delete details.key
  return { ...thrownByMethod(error), details }
}

/** The reason is also the `cause`, so that it survives if a message or another method fails with this error. */
export function errorFrom({ name, message, code, reason, details }: CallError): Error {
  const options = typeof reason === 'string' ? { cause: reason } : {}
  if (details !== undefined) return CoordinationError.of(code as ErrorCode, message, details, options)
  const error = Object.assign(new Error(message, options), reason && { reason })
  return Object.assign(error, name !== 'Error' && { name }, code !== undefined && { code })
}

/** An error with a code is meant for the caller, unless Node has raised it. */
export function isMeantForCaller(thrown: unknown): boolean {
  const [code, stack, kind] = [codeOf(thrown), fieldOf(thrown, 'stack'), fieldOf(thrown, Symbol.toStringTag)]
  if (code === undefined || fieldOf(thrown, 'syscall') !== undefined || kind === 'DOMException') return false
  if (typeof stack !== 'string' || isCoordinationError(thrown)) return true
  // Node puts its code into the first line, or else has its own file in the first frame.
  return !stack.includes(` [${code}]: `) && !/[ (]node:/.test(/^\s+at .*/m.exec(stack)?.[0] ?? '')
}

/**
 * For the error of a call whose method has called other entities. The text of the method's own error stays as it is.
 */
export function withInnerCalls(error: CallError): CallError {
  if (error.details === undefined) return error
  const message = error.message.replace(/ha[sd] no effect/, 'has not changed its own entity')
  return { ...error, message: `${message}. Its calls to other entities are not rolled back` }
}
