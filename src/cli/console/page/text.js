/**
 * The words that the page uses for states, endings, times and names. It changes no element of the page.
 */

/**
 * What each state means, for the role's page.
 * @type {Readonly<Record<string, string>>}
 */
export const stateMeanings = {
  vacant: 'nobody holds the role',
  held: 'the lease is live',
  fenced: "the lease has not expired, but the broker refuses the holder's token",
  overdue: 'the lease is live, but a run of the job may hang',
  failing: 'the lease is live, but the runs of the job do not succeed',
  paused: 'the lease is live, and the job runs only by hand',
  expired: 'the lease expired, and nobody took over yet',
  unproven: 'the age of the lease is not known until its next renewal, so the holder may be dead',
  unreadable: 'the lease cannot be decoded',
  unknown: 'the cluster has not said who holds it',
}

/**
 * How a term ended. `termsTable` in `output/status-text.ts` has the same words for the endings that the log records.
 * @type {Readonly<Record<string, string>>}
 */
const endingWords = {
  open: 'no end recorded',
  vacated: 'resigned or deposed',
  succeeded: 'fell silent, then taken over',
  unreadable: 'lease became unreadable',
  expired: 'fell silent, lease expired',
  forgotten: 'fell silent, then removed by forget',
  unread: 'reading …',
}

/** @param {{ readonly ending: string, readonly silentSince?: string }} term */
export function endingText({ ending, silentSince }) {
  const words = endingWords[ending] ?? ending
  const hidesSilence = silentSince !== undefined && (ending === 'vacated' || ending === 'unreadable')
  return hidesSilence ? `fell silent, then ${words}` : words
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000))
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`
}

/**
 * How long ago something was, in its largest unit.
 * @param {number} ms
 */
export function ago(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000))
  if (seconds < 60) return `${seconds} s ago`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ago`
  return `${Math.floor(seconds / 86_400)} d ago`
}

/**
 * Milliseconds since 1970 as local time with its zone, and with the day where it is not today.
 * @param {number} ms
 */
export function clock(ms) {
  const date = new Date(ms)
  if (Number.isNaN(date.getTime())) return 'an invalid time'
  const isToday = date.toDateString() === new Date().toDateString()
  return date[isToday ? 'toLocaleTimeString' : 'toLocaleString']([], { hourCycle: 'h23', timeZoneName: 'short' })
}

/** Control characters, line separators, and format characters, which are invisible or change the direction of text. */
export const unseen = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu

/**
 * A name or an error's text, with a line break as ↵ and other control characters as escapes. It is in quotes if it
 * begins or ends with a blank.
 * @param {string} name
 */
export function shownName(name) {
  const text = name
    .replace(/\r?\n/g, '↵')
    .replace(unseen, (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`)
  return text.trim() === text ? text : `"${text}"`
}

/**
 * The page of a role.
 * @param {string} role
 */
export function linkTo(role) {
  return `/?role=${encodeURIComponent(role)}`
}

/**
 * The page of a fleet.
 * @param {{ fleet: string } & Record<string, string>} query
 */
export function linkToFleet(query) {
  return `/?${new URLSearchParams(query)}`
}
