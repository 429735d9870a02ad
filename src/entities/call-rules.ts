/** How long a call may take, and how its error reaches the caller. Pure. */
import { CoordinationError, type ErrorCode, isCoordinationError, thrownMessage } from '../base/errors.js'
import type { DurableSettings } from '../fleet/durable/options.js'
import type { CallError } from '../format/fleet/call.js'

/** For one fleet, in a caller and in an owner alike. */
export const maxWaitingCalls = 10_000
const maxTextLength = 4_000

/** Leaves time for a failover and a slow method. The call's id lasts at least twice as long. */
export function callMsOf(leaseMs: number, { timeoutMs, idMs }: Pick<DurableSettings, 'timeoutMs' | 'idMs'>): number {
  return Math.ceil(Math.min(2 * leaseMs + timeoutMs, idMs / 2))
}

/** All attempts with one deadline run within less than `idMs`, so each finds the id of an earlier one. */
export function isInTime(deadline: number, now: number, idMs: number): boolean {
  return now <= deadline && deadline <= now + 0.75 * idMs
}

/** Even an error of the library loses its details here, because they would describe another call than the caller's. */
export function thrownByMethod(thrown: unknown): CallError {
  const { name, message, code }: Readonly<Record<string, unknown>> = Object(thrown)
  return {
    name: typeof name === 'string' ? name.slice(0, maxTextLength) : 'Error',
    message: (typeof message === 'string' ? message : thrownMessage(thrown)).slice(0, maxTextLength),
    code: typeof code === 'string' ? code.slice(0, maxTextLength) : Number.isFinite(code) ? Number(code) : undefined,
  }
}

export function raisedByLibrary(error: unknown): CallError {
  if (!isCoordinationError(error)) return thrownByMethod(error)
  const { name: _name, message: _message, code: _code, ...details } = error.toJSON()
  return { ...thrownByMethod(error), details }
}

export function errorFrom({ name, message, code, details }: CallError): Error {
  if (details !== undefined) return CoordinationError.of(code as ErrorCode, message, details, {})
  return Object.assign(new Error(message), name !== 'Error' && { name }, code !== undefined && { code })
}
