/** Recognises expressions that were written for other schedulers, and says how they are written here. */

const weekdays = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']

/** Undefined if the expression shows no sign of another dialect. */
export function dialectHint(cron: string): string | undefined {
  const zoned = /^\s*(?:CRON_)?TZ=["']?([^\s"']*)["']?\s+(.*\S)/s.exec(cron)
  if (zoned !== null) return `write '${zoned[2]}', and give '${zoned[1]}' as timeZone or --time-zone`
  const bare = cron.trim().replace(/^cron\((.*)\)$/s, '$1')
  const fields = bare.trim().split(/\s+/)
  // Both dialects need `?` in one day field. In six fields that begin with the seconds, no day stands at AWS's places.
  const hasNoDay = fields.at(-4) === '?' || fields.at(-2) === '?'
  if (!hasNoDay || fields.length < 6 || fields.length > 7) return undefined
  const [weekday = '', year] = fields.splice(-2)
  const meant = [...fields, withNames(weekday)].join(' ').replaceAll('?', '*')
  const dialect = fields.length === 4 ? "AWS's form, with the minutes first and" : "Quartz's form, with"
  const limit = year === '*' ? '' : `, which is due in every year and not only in ${year}`
  return `it looks like ${dialect} the year last; you probably mean '${meant}'${limit}. It runs as written until you change it`
}

/** AWS and Quartz count from Sunday as 1, and a lone `L` is Saturday. A number behind `#` or `/` is no weekday. */
function withNames(weekday: string): string {
  if (weekday.toUpperCase() === 'L') return 'SAT'
  return weekday.replace(/(?<![#/\d])[1-7](?!\d)/g, (number) => weekdays[Number(number) - 1] ?? number)
}
