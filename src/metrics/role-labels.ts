/** The values of the label `role`, which must stay few: Prometheus keeps a series for each, and counters never forget one. */
import { badValueError } from '../base/config-errors.js'
import type { Services } from '../client/internals.js'

const maxLabels = 100
const otherRoles = '(other)'

export interface KnownLabels {
  readonly labels: Set<string>
  /** Called once for each label, before it is used. */
  introduce(label: string): void
}

/** Gives a function that never throws, because it runs within renewals and writes. */
export function roleLabeller(
  { settings, diagnostics }: Services,
  { labels, introduce }: KnownLabels,
  roleLabel: (role: string) => string,
): (role: string) => string {
  const ownEnd = `/${settings.memberId}`
  let hasWarned = false
  const fallBack = (role: string, why: string, err?: unknown): string => {
    if (!hasWarned) diagnostics.alert({ role, err }, `The metrics count '${role}' as ${otherRoles}: ${why}`)
    hasWarned = true
    return otherRoles
  }
  const choose = (role: string): string => {
    // The role of a member of a fleet ends in its id, which is new with each process.
    if (role.endsWith(ownEnd)) return `${role.slice(0, -ownEnd.length)}/*`
    try {
      const label = roleLabel(role)
      if (typeof label !== 'string' || label === '') throw badValueError('the result of roleLabel', label, 'a name')
      return label
    } catch (error) {
      return fallBack(role, 'roleLabel failed', error)
    }
  }
  return (role) => {
    const chosen = choose(role)
    if (labels.has(chosen)) return chosen
    const label =
      labels.size < maxLabels ? chosen : fallBack(role, `${maxLabels} labels are in use; group roles with roleLabel`)
    if (!labels.has(label)) introduce(label)
    labels.add(label)
    return label
  }
}
