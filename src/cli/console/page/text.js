/**
 * The words that the page uses for states, findings, times and names. It changes no element of the page.
 */

/** What each state means, for the role's page. @type {Readonly<Record<string, string>>} */
export const stateMeanings = {
  vacant: 'nobody holds the role',
  held: 'the lease is live',
  fenced: "the lease has not expired, but the broker refuses the holder's token",
  expired: 'the lease expired, and nobody took over yet',
  unproven: 'the age of the lease is not known until its next renewal, so the holder may be dead',
  unreadable: 'the lease cannot be decoded',
  unknown: 'the cluster has not said who holds it',
}

export const manyTermsAdvice = "This is normal for a lock. Otherwise the service's log has the cause."

/** What each finding says of one role. @type {Readonly<Record<string, string>>} */
export const findingWords = {
  expired: 'the lease expired and nobody took over',
  'nobody-leads': 'standbys are waiting, but there is no leader',
  superseded: 'the holder is fenced: the broker has issued a newer token',
  unreadable: 'the lease cannot be read',
  'many-terms': `the leader changes often. ${manyTermsAdvice}`,
  'no-standby': 'there is no standby to take over',
  'authority-unknown': "the broker has not confirmed that the holder's token is the newest",
  'holder-waits': "a standby has the holder's member id: the holder was restarted, or two processes share the id",
  'epoch-near-exhaustion': 'the producer epoch is near its limit of 32767; later leaders get a new producer id',
}

/** What each finding says as the heading of a list of roles. @type {Readonly<Record<string, string>>} */
export const findingTitles = {
  expired: 'Lease expired, nobody took over',
  'nobody-leads': 'Standbys waiting, but no leader',
  superseded: 'Holder is fenced',
  unreadable: 'Lease cannot be read',
  'many-terms': 'Leader changes often',
  'no-standby': 'No standby',
  'authority-unknown': 'Token not confirmed by the broker',
  'holder-waits': 'Holder and standby share a member id',
  'epoch-near-exhaustion': 'Producer epoch near its limit',
}

/** @type {Readonly<Record<string, string>>} */
export const endingWords = {
  open: 'nothing yet',
  unread: 'reading …',
  vacated: 'resignation or deposal',
  succeeded: 'a successor',
  expired: 'its lease expired',
  unreadable: 'a lease that cannot be read',
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000))
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`
}

/** How long ago something was, in its largest unit. @param {number} ms */
export function ago(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000))
  if (seconds < 60) return `${seconds} s ago`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ago`
  return `${Math.floor(seconds / 86_400)} d ago`
}

/** Milliseconds since 1970 as local time with its zone, and with the day where it is not today. @param {number} ms */
export function clock(ms) {
  const date = new Date(ms)
  if (Number.isNaN(date.getTime())) return 'an invalid time'
  const isToday = date.toDateString() === new Date().toDateString()
  return date[isToday ? 'toLocaleTimeString' : 'toLocaleString']([], { hourCycle: 'h23', timeZoneName: 'short' })
}

/** Control characters, line separators, and format characters, which are invisible or change the direction of text. */
const unseen = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu

/** A name with control characters as escapes, and in quotes if it begins or ends with a blank. @param {string} name */
export function shownName(name) {
  const text = name.replace(unseen, (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`)
  return text.trim() === text ? text : `"${text}"`
}

/** A command line to paste into a shell. @param {string} command @param {readonly string[]} operands */
export function commandLine(command, operands) {
  const endOfFlags = operands.some((operand) => operand.startsWith('-')) ? ['--'] : []
  return [command, ...endOfFlags, ...operands.map(shellWord)].join(' ')
}

/** A terminal acts on pasted control characters even inside quotes, so they become escapes. @param {string} text */
function shellWord(text) {
  if (/^[\w.,:/-]+$/.test(text)) return text
  const quoted = `'${text.replaceAll("'", `'\\''`)}'`
  return quoted.replace(unseen, (character) => `'$'${encodeURIComponent(character).replaceAll('%', '\\x')}''`)
}

/** The page of a role. @param {string} role */
export function linkTo(role) {
  return `/?role=${encodeURIComponent(role)}`
}

/** The page of a fleet. @param {{ fleet: string } & Record<string, string>} query */
export function linkToFleet(query) {
  return `/?${new URLSearchParams(query)}`
}
