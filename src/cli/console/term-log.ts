/** Reads the past terms of many roles for the console's counts. One reading takes a whole partition. */
import { entryOf } from '../../base/maps.js'
import { type ClientInternals, historiesOf } from '../../client/internals.js'
import type { PastTerm } from '../../election/history.js'
import type { Role } from '../../format/names.js'
import type { AskOptions } from '../../index.js'
import type { ConsoleClient } from './observer.js'

export interface TermLog {
  /** Splits the roles into groups that share a reading, in the order of each group's first role. */
  groupsOf(roles: readonly Role[], options: AskOptions): Promise<readonly (readonly Role[])[]>
  /** The result lacks a role that could not be looked up. */
  read(group: readonly Role[], options: AskOptions): Promise<ReadonlyMap<Role, readonly PastTerm[]>>
}

export function termsByPartition({ ask, services }: ClientInternals): TermLog {
  const what = 'The count of terms'
  return {
    async groupsOf(roles, options) {
      const log = await ask(options, what, (deadline) => services.log(deadline))
      const groups = new Map<number, Role[]>()
      for (const role of roles) entryOf(groups, log.partitionOf(role), () => []).push(role)
      return [...groups.values()]
    },
    read: (group, options) => ask(options, what, (deadline) => historiesOf(services, group, deadline)),
  }
}

/** For a client of which only the public methods are at hand. */
export function termsByRole(client: ConsoleClient): TermLog {
  return {
    groupsOf: async (roles) => roles.map((role) => [role]),
    read: async (group, options) =>
      new Map(await Promise.all(group.map(async (role) => [role, await client.history(role, options)] as const))),
  }
}
