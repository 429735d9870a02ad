/** Finds roles whose records have the same stamp as those of an entity. Pure: `log-checks.ts` reads the topics. */

import type { FleetKey, UnknownFleetKey } from '../format/fleet/key.js'
import { entityRole, memberRole } from '../format/fleet/names.js'
import type { Role } from '../format/names.js'
import { isTombstone } from '../format/tombstone.js'
import type { Judgement } from './finding.js'

export class StampClashes {
  readonly #roles: ReadonlySet<string>
  readonly #entities = new Map<Role, string>()
  /** The role of a member, present or gone, stamps nothing: a member sends under the names of its entities. */
  readonly #memberRoles = new Set<Role>()

  /** `roles` are those of the coordination topic. */
  constructor(roles: ReadonlySet<string>) {
    this.#roles = roles
  }

  /** Takes the next row of the fleet topic. */
  take(key: FleetKey | UnknownFleetKey, value: Uint8Array | null): void {
    if (key.kind === 'member') this.#memberRoles.add(memberRole(key.fleet, key.member))
    if (key.kind !== 'entity') return
    const role = entityRole(key.fleet, key.entity)
    if (isTombstone(value)) this.#entities.delete(role)
    else if (this.#roles.has(role)) this.#entities.set(role, `the entity '${key.entity}' of the fleet '${key.fleet}'`)
  }

  findings(): readonly Judgement[] {
    return [...this.#entities]
      .filter(([role]) => !this.#memberRoles.has(role))
      .map(([role, entity]) => ({
        code: 'stamp-clash',
        severity: 'warning',
        found: `the role '${role}' writes the same role header on its records as ${entity}`,
        wanted: 'no role that is named FLEET/ENTITY',
        remedy: 'rename the role, or let the role and the entity write to different topics with a guard for each',
        role,
      }))
  }
}
