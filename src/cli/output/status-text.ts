/**
 * Writes statuses of roles for people: as a row of a table, a block, or a line for a change.
 */
import { isoTime } from '../../base/iso-time.js'
import { dateOf } from '../../base/runtime.js'
import type { LeadershipStatus } from '../../election/status.js'
import { printable } from './printable.js'
import { tableText } from './results.js'

export const nothing = '-'

/** Milliseconds since 1970 as the local time with its offset from UTC, such as `2027-03-28T03:00:00+02:00`. */
export function localTime(ms: number): string {
  const offsetMs = -60_000 * dateOf(ms).getTimezoneOffset()
  // The time may come from a record that any producer wrote.
  return Number.isNaN(dateOf(ms + offsetMs).getTime()) ? `${ms} ms since 1970` : isoTime(ms, offsetMs)
}

export function rolesTable(statuses: readonly LeadershipStatus[]): string {
  return tableText({
    columns: ['ROLE', 'STATE', 'HOLDER', 'TOKEN', 'TERM', 'LEASE LEFT', 'STANDBYS', 'TERM BEGAN'],
    rows: statuses.map((status) => [
      status.role,
      stateOf(status),
      status.holder ?? nothing,
      `${status.token ?? nothing}${status.authority === 'superseded' ? coordinatorText(status) : ''}`,
      termText(status),
      leaseLeft(status),
      String(status.roster.length),
      beganText(status),
    ]),
  })
}

/** One role, with one field a line. */
export function statusBlock(status: LeadershipStatus): string {
  const fields: readonly (readonly [string, string])[] = [
    ['state', stateOf(status)],
    ['holder', printable(status.holder ?? nothing)],
    [
      'token',
      (status.token === undefined ? nothing : `${status.token} (${status.authority})`) + coordinatorText(status),
    ],
    ['term', termText(status)],
    ['term began', beganText(status)],
    ['lease left', leaseLeft(status)],
    ['standbys', status.roster.map(({ memberId }) => printable(memberId)).join(', ') || nothing],
  ]
  return [printable(status.role), ...fields.map(([name, value]) => `  ${name.padEnd(10)}  ${value}`)].join('\n')
}

/** A paragraph to print below the statuses, if one of them is `unproven`. */
export function unprovenNote(statuses: readonly LeadershipStatus[], waitMs: number): string {
  if (!statuses.some(({ state }) => state === 'unproven')) return ''
  const reason =
    waitMs > 0
      ? 'did not wait long enough to see it renewed'
      : 'Kafka did not tell its age. That needs Kafka 3.8 or later, LogAppendTime on the coordination topic, and a response within a second'
  return `\n\n"unproven" means that this command found a lease, but ${reason}.
To wait for "held" or "expired", set --wait-ms higher than the lease, such as --wait-ms 35000.`
}

/** One change of a role on one line. */
export function changeLine(status: LeadershipStatus): string {
  const at = localTime(status.observedAt)
  const holder = status.holder === undefined ? '' : ` by ${printable(status.holder)}`
  const term = status.term === undefined ? '' : `, term ${termText(status)}, token ${status.token}`
  const began = status.beganAt === undefined ? '' : `, began ${beganText(status)}`
  return `${at}  ${printable(status.role)}  ${stateOf(status)}${holder}${term}${began}`
}

/**
 * The state alone would still say `held` while the broker refuses the holder's token: after a take-over, but also after a transaction that the
 * holder left open until the broker aborted it.
 */
function stateOf({ state, authority }: LeadershipStatus): string {
  return authority === 'superseded' ? `${state}, token refused` : state
}

function coordinatorText({ token, coordinatorToken }: LeadershipStatus): string {
  if (coordinatorToken === undefined || token?.equals(coordinatorToken) === true) return ''
  return `, the coordinator has ${coordinatorToken}`
}

function termText({ term, termExact }: LeadershipStatus): string {
  if (term === undefined) return nothing
  return termExact ? term.toString() : `about ${term}`
}

function beganText({ beganAt }: LeadershipStatus): string {
  return beganAt === undefined ? nothing : localTime(Number(beganAt))
}

function leaseLeft({ lease, observedAt }: LeadershipStatus): string {
  if (lease === undefined) return nothing
  if (lease.expiresInMs !== undefined) return `${(lease.expiresInMs / 1_000).toFixed(1)} s`
  const seconds = (time: bigint): string => `${(Math.abs(observedAt - Number(time)) / 1_000).toFixed(0)} s`
  const left = observedAt <= lease.deadline ? `about ${seconds(lease.deadline)}` : 'probably none'
  const age = `${seconds(lease.grantedAt)} ${observedAt < lease.grantedAt ? 'in the future' : 'ago'}`
  return `${left} (renewed ${age} by this machine's clock)`
}
