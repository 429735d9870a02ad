/** Checks of options and arguments that all entries share. Each throws `CONFIG` with the name, the value and the remedy. */
import { badValueError, unknownNameError } from './config-errors.js'

export function booleanOption(option: string, value: unknown, byDefault: boolean): boolean {
  if (value === undefined) return byDefault
  if (typeof value !== 'boolean') throw badValueError(option, value, 'true or false')
  return value
}

export function integerOption(option: string, value: unknown, byDefault: number, min: number, max: number): number {
  if (value === undefined) return byDefault
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || value > max) {
    throw badValueError(option, value, `a whole number from ${min} to ${max}`)
  }
  return value
}

/** @throws `CONFIG` for anything but an object with known names. */
export function checkNames(owner: string, options: unknown, known: ReadonlySet<string>): void {
  if (typeof options !== 'object' || options === null) throw badValueError('options', options, `an object of ${owner}`)
  for (const name of Object.keys(options)) {
    if (!known.has(name)) throw unknownNameError(name, `the options of ${owner}`, known)
  }
}

export function checkSignal(signal: unknown): void {
  if (signal === undefined) return
  // Not by `instanceof`: a signal may come from another realm or a polyfill.
  if (typeof signal !== 'object' || signal === null || !('throwIfAborted' in signal)) {
    throw badValueError('signal', signal, 'an AbortSignal, such as the `signal` of an AbortController')
  }
}

export function checkTimeout(timeoutMs: unknown): void {
  if (timeoutMs === undefined) return
  if (typeof timeoutMs !== 'number' || !Number.isFinite(timeoutMs) || timeoutMs <= 0) {
    throw badValueError('timeoutMs', timeoutMs, 'a positive number of milliseconds')
  }
}

/** @throws `CONFIG` for anything but a function. */
export function checkWork(work: unknown): void {
  if (typeof work !== 'function') throw badValueError('work', work, 'a function that takes what it works with')
}
