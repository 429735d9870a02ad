/** Finds roles whose records have the same stamp as those of an entity. Pure: `log-checks.ts` reads the topics. */

import { decodeFleetKey } from '../format/fleet/key.js'
import { entityRole, memberRole } from '../format/fleet/names.js'
import type { Role } from '../format/names.js'
import { isTombstone } from '../format/tombstone.js'
import type { SettledRecord } from '../topics/read/markers.js'
import type { Judgement } from './finding.js'
import { takeReadableRows } from './readable-rows.js'

export class StampClashes {
  readonly #roles: ReadonlySet<string>
  readonly #entities = new Map<Role, string>()
  /** The role of a member, present or gone, stamps nothing: a member sends under the names of its entities. */
  readonly #memberRoles = new Set<Role>()

  /** `roles` are those of the coordination topic. */
  constructor(roles: ReadonlySet<string>) {
    this.#roles = roles
  }

  /** Takes the next records of the fleet topic. */
  take(records: readonly SettledRecord[]): void {
    takeReadableRows(records, ({ key: bytes, value }) => {
      const key = decodeFleetKey(bytes ?? new Uint8Array(0))
      if (key.kind === 'member') this.#memberRoles.add(memberRole(key.fleet, key.member))
      if (key.kind !== 'entity') return
      const role = entityRole(key.fleet, key.entity)
      if (isTombstone(value)) this.#entities.delete(role)
      else if (this.#roles.has(role)) this.#entities.set(role, `the entity '${key.entity}' of the fleet '${key.fleet}'`)
    })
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
