/**
 * Writes a role for the console's JSON: the fields of its status as the command line prints them, `changedAt`,
 * `findings`, and its place in a fleet.
 */
import { leaderField, unconfirmed } from '../../election/status.js'
import { findingsOf } from './findings.js'
import type { FleetRegistry } from './fleet-registry.js'
import type { RoleView } from './role-registry.js'
import { heardMember, isLongExpired } from './silence.js'

const severities = ['error', 'warning', 'info']

/** The JSON fields of a role at monotonic instant `now`. A role that was forgotten has its name and `isGone`. */
export function roleJson(role: string, view: RoleView | undefined, fleets: FleetRegistry, now: number): object {
  if (view === undefined) return { role, isGone: true }
  const { status, putAt, changedAt, isOutdated } = view
  const isExpired = isLongExpired(status)
  const ofStatus = isExpired
    ? findingsOf({ ...status, state: 'expired' }, { wasAsked: false, unchangedMs: 0 })
    : view.findings
  const findings = [...ofStatus, ...(view.jobFindings ?? [])].sort(
    (a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity),
  )
  const { lease, leader: _, ...fields } = status.toJSON()
  const { expiresInMs, ...times } = lease ?? {}
  const left =
    expiresInMs === undefined || isOutdated ? {} : { expiresInMs: Math.max(0, Math.round(expiresInMs - (now - putAt))) }
  const place = fleets.placeOf(status)
  // Without a viewer nothing is listed, so the member's own `silentMs` may be hours old.
  const silentMs = place?.member && heardMember(place.member, status).silentMs
  const member = { ...place?.member, ...(silentMs !== undefined && { silentMs: Math.round(silentMs + now - putAt) }) }
  const shown = {
    ...fields,
    ...(lease === undefined ? {} : { lease: { ...times, ...left } }),
    ...(isExpired ? { state: 'expired' as const, lease: { ...times, expiresInMs: 0 } } : {}),
    ...(changedAt === undefined ? {} : { changedAt }),
    ...(view.recent && { recentTerms: view.recent.starts.size }),
    ...place,
    ...(place?.member && { member: isOutdated ? { ...member, state: 'unproven', isLate: false } : member }),
    // Nobody waits for the role of a member: the other members take its entities.
    findings: place === undefined ? findings : findings.filter(({ code }) => code !== 'no-standby'),
    // The holder stays: it is the last one that was known.
    ...(isOutdated ? ({ state: 'unknown', authority: 'unknown', current: false, findings: [] } as const) : {}),
  }
  return { ...shown, ...leaderField(shown), ...(isOutdated && { roster: unconfirmed(fields.roster) }) }
}
