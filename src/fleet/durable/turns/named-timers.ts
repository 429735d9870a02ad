/** How a turn changes the named timers of its entity. Pure. */
import { badValueError } from '../../../base/config-errors.js'
import { coordinationError } from '../../../base/errors.js'
import { optionChecker } from '../../../base/option-checks.js'
import { unchecked } from '../../../base/option-rules.js'
import { isTimerName, maxTimerNameLength, maxTimers, type StoredTimer } from '../../../format/fleet/timers.js'
import type { TimerOptions } from '../options.js'
import { checkTimersSize, type EntityNames, named } from './encoding.js'

export const noTimers: readonly StoredTimer[] = []

const yearMs = 365.25 * 86_400_000
/** This limit lies below any `Date.now()`, so a point in time is not taken for a delay. */
const longestAfterMs = 30 * yearMs
/** This limit lies below any time in microseconds. */
const furthestMs = 100 * yearMs

const checkWhen = optionChecker<TimerOptions>('turn.setTimer', { at: unchecked, afterMs: unchecked })

export function isDelay(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= longestAfterMs
}

/** @throws `CONFIG` */
export function checkTimerName(name: unknown): void {
  if (!isTimerName(name)) throw badValueError('name', name, `a timer's name of 1 to ${maxTimerNameLength} characters`)
}

/** `now` is the brokers' time. @throws `CONFIG` */
export function dueAtOf(when: TimerOptions, now: number): number {
  const { at, afterMs } = Object(when) as TimerOptions
  if ((at === undefined) === (afterMs === undefined)) {
    const unset = at === undefined ? ['at', 'afterMs'].find((field) => field in Object(when)) : undefined
    if (unset !== undefined)
      throw badValueError(unset, undefined, 'a number of ms in the third argument of turn.setTimer()')
    throw badValueError('when', when, 'either { at } or { afterMs } as the third argument of turn.setTimer()')
  }
  checkWhen(when)
  if (at === undefined) {
    if (isDelay(afterMs)) return Math.ceil(now + afterMs)
    throw badValueError('afterMs', afterMs, 'a delay in ms, from 0 to 30 years; for a point in time, use at')
  }
  // Not by `instanceof`: in a sandbox such as Jest's, `Date` is another class.
  const time: unknown = Object.prototype.toString.call(at) === '[object Date]' ? Number(at) : at
  if (typeof time !== 'number' || !(time >= 0 && time <= now + furthestMs)) {
    throw badValueError('at', time, 'a Date or ms since 1970, at most 100 years from now')
  }
  if (time === 0 || time >= now / 100) return Math.ceil(time)
  throw badValueError(
    'at',
    time,
    'ms since 1970; if this is in seconds, multiply it by 1000, and for a delay use afterMs',
  )
}

/** A timer goes behind those with the same time. @throws `CONFIG`, `SCHEMA` */
export function withTimer(
  names: EntityNames,
  timers: readonly StoredTimer[],
  timer: StoredTimer,
): readonly StoredTimer[] {
  const changed = timers.filter(({ name }) => name !== timer.name)
  if (changed.length === maxTimers) {
    const message = `The timer ${JSON.stringify(timer.name)} was not set, because ${named(names)} has ${maxTimers} named timers, which is the limit; send the entity a message with afterMs instead, which has no such limit but cannot be cancelled`
    throw coordinationError('CONFIG', message, { option: 'name' })
  }
  changed.splice(changed.findLastIndex(({ dueAt }) => dueAt <= timer.dueAt) + 1, 0, timer)
  checkTimersSize(names, changed)
  return changed
}

/** Returns `timers` itself if none has this name. */
export function withoutTimer(timers: readonly StoredTimer[], name: string): readonly StoredTimer[] {
  return timers.some((timer) => timer.name === name) ? timers.filter((timer) => timer.name !== name) : timers
}

/** Roughly the size of their record. */
export function charactersOfTimers(timers: readonly StoredTimer[]): number {
  let sum = 0
  for (const { name, body } of timers) sum += name.length + body.length + 32
  return sum
}
