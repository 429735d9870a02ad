/** Recognises expressions that were written for other schedulers, and says how they are written here. */

const weekdays = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']
/** A number behind `#` or `/` is no weekday. */
const weekdayNumber = /(?<![#/\d])[1-7](?!\d)/g

/** Undefined if the expression shows no sign of another dialect. */
export function dialectHint(cron: string): string | undefined {
  const zoned = /^\s*(?:CRON_)?TZ=["']?([^\s"']*)["']?\s+(.*\S)/s.exec(cron)
  if (zoned !== null) return `write '${zoned[2]}', and give '${zoned[1]}' as timeZone or --time-zone`
  const bare = cron.trim().replace(/^cron\((.*)\)$/s, '$1')
  const fields = bare.trim().split(/\s+/)
  return yearHint(fields) ?? weekdayHint(fields)
}

function yearHint(fields: readonly string[]): string | undefined {
  // Both dialects need `?` in one day field. In six fields that begin with the seconds, no day stands at AWS's places.
  const hasNoDay = fields.at(-4) === '?' || fields.at(-2) === '?'
  if (!hasNoDay || fields.length < 6 || fields.length > 7) return undefined
  const [weekday = '', year] = fields.slice(-2)
  const dialect = fields.length === 6 ? "AWS's form, with the minutes first and" : "Quartz's form, with"
  const limit = year === '*' ? '' : `, which is due in every year and not only in ${year}`
  return `it looks like ${dialect} the year last; you probably mean ${lineOf(fields.slice(0, -2), withNames(weekday, 1))}${limit}`
}

/** Quartz and Spring both write six fields with `?` as the day, but number the weekdays differently. */
function weekdayHint(fields: readonly string[]): string | undefined {
  const weekday = fields[5] ?? ''
  // Quartz has no weekday 0.
  if (fields.length !== 6 || fields[3] !== '?' || /(?:^|,)0/.test(weekday)) return undefined
  const [quartz, spring] = [1, 0].map((sunday) => lineOf(fields.slice(0, 5), withNames(weekday, sunday)))
  if (quartz === spring) return undefined
  return `schedulers that write ? number the weekdays differently; write ${quartz} if the line is from Quartz, where 1 is Sunday, or ${spring} if 1 is Monday, as in Spring`
}

function lineOf(fields: readonly string[], weekday: string): string {
  return `'${[...fields, weekday].join(' ').replaceAll('?', '*')}'`
}

/** `sunday` is the dialect's number for that day. A lone `L` is the last day of its week. */
function withNames(weekday: string, sunday: number): string {
  const numbered = weekday.toUpperCase() === 'L' ? '7' : weekday
  return numbered.replace(weekdayNumber, (number) => weekdays[(Number(number) - sunday) % 7] ?? number)
}
