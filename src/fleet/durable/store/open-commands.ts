/** The keys of the commands in one partition that its index has not seen deleted. No I/O. */

import { takeFirst } from '../../../base/maps.js'
import type { CommandKey } from '../../../format/fleet/command.js'
import type { EntityName } from '../../../format/fleet/names.js'

export class OpenCommands {
  readonly #ids = new Map<EntityName, Set<string>>()
  readonly #fresh = new Set<EntityName>()

  of(entity: EntityName): readonly CommandKey[] {
    return [...(this.#ids.get(entity) ?? [])].map((id) => ({ entity, id }))
  }

  add({ entity, id }: CommandKey): void {
    this.#ids.set(entity, (this.#ids.get(entity) ?? new Set<string>()).add(id))
    this.#fresh.add(entity)
  }

  delete({ entity, id }: CommandKey): void {
    const ids = this.#ids.get(entity)
    if (!ids?.delete(id) || ids.size > 0) return
    this.#ids.delete(entity)
    this.#fresh.delete(entity)
  }

  /** Takes out an entity that has got a command since it was last taken. */
  takeFresh(): EntityName | undefined {
    return takeFirst(this.#fresh)
  }

  /** Call it when a term ends, because this member may own the partition again. */
  refresh(): void {
    for (const entity of this.#ids.keys()) this.#fresh.add(entity)
  }

  clear(): void {
    this.#ids.clear()
    this.#fresh.clear()
  }
}
