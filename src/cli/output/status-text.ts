/**
 * Writes statuses of roles for people: as a row of a table, a block, or a line for a change.
 */

import { isoTime } from '../../base/iso-time.js'
import { dateOf } from '../../base/runtime.js'
import type { LeadershipStatus } from '../../election/status.js'
import type { PastTerm, StatusWithNote } from '../../index.js'
import { isForgetMember } from '../forget-member.js'
import { printable } from './printable.js'
import { tableText } from './results.js'

export const nothing = '-'
const checkTheName = 'To check the name, list the roles in use with: mandate roles'

/** Milliseconds since 1970 as the local time with its offset from UTC, such as `2027-03-28T03:00:00+02:00`. */
export function localTime(ms: number): string {
  const offsetMs = -60_000 * dateOf(ms).getTimezoneOffset()
  // The time may come from a record that any producer wrote.
  return Number.isNaN(dateOf(ms + offsetMs).getTime()) ? `${ms} ms since 1970` : isoTime(ms, offsetMs)
}

/** `jobOf` adds a column. */
export function rolesTable(statuses: readonly LeadershipStatus[], jobOf?: (role: string) => string): string {
  return tableText({
    columns: [
      'ROLE',
      'STATE',
      'HOLDER',
      'TOKEN',
      'TERM',
      'LEASE LEFT',
      'STANDBYS',
      'TERM BEGAN',
      ...(jobOf ? ['JOB'] : []),
    ],
    rows: statuses.map((status) => [
      status.role,
      stateOf(status),
      status.holder ?? nothing,
      `${status.token ?? nothing}${status.authority === 'superseded' ? coordinatorText(status) : ''}`,
      termText(status),
      leaseLeft(status),
      `${status.roster.length}${isUnconfirmed(status) ? ' unconfirmed' : ''}`,
      beganText(status),
      ...(jobOf ? [jobOf(status.role)] : []),
    ]),
  })
}

/** The console's page is not compiled, so `console/page/text.js` has a copy. A test keeps the two equal. */
const endingWords: Readonly<Record<PastTerm['ending'], string>> = {
  open: 'no end recorded',
  vacated: 'resigned or deposed',
  succeeded: 'fell silent, then taken over',
  unreadable: 'lease became unreadable',
}

export function termsTable(terms: readonly PastTerm[]): string {
  if (terms.length === 0) return `The coordination topic has no term of this role. ${checkTheName}`
  return tableText({
    columns: ['TERM', 'HOLDER', 'BEGAN', 'LASTED', 'ENDING'],
    rows: terms.map((term, index) => [
      termText(term),
      term.holder,
      beganText(term) + (term.beganExact ? '' : ' or earlier'),
      term.endedAt === undefined ? nothing : `${(Number(term.endedAt - term.beganAt) / 1_000).toFixed(1)} s`,
      term.ending === 'succeeded' && isForgetMember(terms[index + 1]?.holder)
        ? 'fell silent, then removed by forget'
        : endingWords[term.ending],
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
    ['standbys', standbysText(status)],
  ]
  return [printable(status.role), ...fields.map(([name, value]) => `  ${name.padEnd(10)}  ${value}`)].join('\n')
}

/** Lines to append to the block of the role. The text has a line of its own, so that it cannot pose as the writer. */
export function checkpointLines({ note }: StatusWithNote): string {
  if (note === undefined) return `\n  checkpoint  ${nothing}`
  return `\n  checkpoint  ${printable(note.text)}\n  written in  term ${note.term}, by ${printable(note.memberId)}`
}

/** A paragraph to print below the statuses, if one of them may be that of a misspelt role. */
export function vacantNote(statuses: readonly LeadershipStatus[]): string {
  const isUnused = statuses.some((one) => one.state === 'vacant' && one.roster.length === 0 && !one.coordinatorToken)
  return isUnused ? `\n\nA misspelt role is "vacant" too. ${checkTheName}` : ''
}

/** A paragraph to print below the statuses, if one of them is `unproven`. */
export function unprovenNote(statuses: readonly LeadershipStatus[], waitMs: number): string {
  if (!statuses.some(({ state }) => state === 'unproven')) return ''
  const reason =
    waitMs > 0
      ? 'did not wait long enough to see it renewed'
      : 'could not tell its age. A busy leader may have just died, so ask again.\nIf this lasts, check for Kafka 3.8 or later, LogAppendTime on the coordination topic, and slow brokers'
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
 * The state alone would still say `held` while the broker refuses the holder's token: after a take-over, but also after
 * a transaction that the holder left open until the broker aborted it.
 */
function stateOf({ state, authority }: LeadershipStatus): string {
  return authority === 'superseded' ? `${state}, token refused` : state
}

function isUnconfirmed({ roster }: LeadershipStatus): boolean {
  return roster.some((member) => member.isUnconfirmed)
}

function standbysText(status: LeadershipStatus): string {
  const names = status.roster.map(({ memberId }) => printable(memberId)).join(', ') || nothing
  return isUnconfirmed(status) ? `${names} (unconfirmed: only a live leader checks that standbys are alive)` : names
}

function coordinatorText({ token, coordinatorToken }: LeadershipStatus): string {
  if (coordinatorToken === undefined || token?.equals(coordinatorToken) === true) return ''
  return `, the coordinator has ${coordinatorToken}`
}

function termText({ term, termExact }: LeadershipStatus | PastTerm): string {
  if (term === undefined) return nothing
  return termExact ? term.toString() : `about ${term}`
}

function beganText({ beganAt }: LeadershipStatus | PastTerm): string {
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
