/** Turns a cron expression into due times. The only file that knows croner, whose timers are not used. */

import type * as Croner from 'croner'
import { badValueError } from '../../base/config-errors.js'
import { dateOf } from '../../base/runtime.js'

/** The first due time after an instant, both in ms since 1970. Due times are whole seconds. */
export type NextDue = (after: number) => number

/** node-cron takes whole names, and croner only their first three letters. */
const longNames =
  /\b(?:(?:sun|mon|tues|wednes|thurs|fri|satur)day|january|february|march|april|june|july|august|(?:septem|octo|novem|decem)ber)\b/gi

/** Kept, because a ManualClock runs on during an `import()`. */
let croner: typeof Croner | undefined

/** @throws `CONFIG` for an expression that cannot be read or is never due, and for an unknown time zone. */
export async function parseCron(cron: string, timeZone = 'UTC'): Promise<NextDue> {
  const wanted = "five fields such as '0 3 * * *', or six with the seconds first"
  // croner takes a text with a colon for a single date.
  if (typeof cron !== 'string' || cron.includes(':')) throw badValueError('cron', cron, wanted)
  const zone = timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: checkedZone(timeZone) }
  croner ??= await import('croner')
  const { Cron } = croner
  const pattern = cron.trim().replace(longNames, (name) => name.slice(0, 3))
  let times: Croner.Cron
  try {
    // `sloppyRanges` allows steps such as 0/15.
    times = new Cron(pattern, { ...zone, sloppyRanges: true, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' })
  } catch (error) {
    throw badValueError('cron', cron, `${wanted} (${error instanceof Error ? error.message : String(error)})`)
  }
  const nextDue: NextDue = (after) => {
    const next = times.nextRun(dateOf(after))
    if (next === null) throw badValueError('cron', cron, 'a day that the calendar has')
    return next.getTime()
  }
  nextDue(0)
  return nextDue
}

function checkedZone(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  } catch {
    throw badValueError('timeZone', timeZone, "an IANA name, such as 'Europe/Berlin'")
  }
}
