/** `mandate forget`: removes the note and the runs of a role. */

import { isCoordinationError } from '../../base/errors.js'
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf } from '../../client/internals.js'
import { leasePolicy } from '../../election/policy.js'
import { Fleet } from '../../fleet/index.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import type { CoordinationClient } from '../../index.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { whenFree } from '../run/role-wait.js'
import { type ClusterFlags, withSession } from '../session.js'

const entityHint = 'This command does not erase entities; for that, use mandate fleet forget FLEET ENTITY'

/** Ends with 4 if a member holds the role, and with 2 if nothing was removed and the name reads as `FLEET/ENTITY`. */
export async function forget(role: string, flags: ClusterFlags): Promise<number> {
  return await withSession(flags, { client: { createTopic: false }, roles: [role] }, async ({ client }) => {
    const wait = {
      role,
      waitMs: 0,
      leaseMs: leasePolicy({}).leaseMs,
      signal: new AbortController().signal,
      printMessage,
    }
    const outcome = await whenFree(systemRuntime, client, wait, async () => {
      const outcome = await client.forget(role)
      return outcome === 'not-free' ? undefined : outcome
    })
    const name = JSON.stringify(role)
    if (outcome === 'removed') {
      printMessage(`Removed the note (checkpoint) and run history of ${name}`)
      return exitCodes.ok
    }
    const [, fleet] = /^([^/]+)\/(.+)$/s.exec(role) ?? []
    if (fleet !== undefined && (await isFleet(client, fleet))) {
      throw usageError(
        `Nothing was erased: ${name} is not a role with a note (checkpoint) or run history, and this command does not erase entities. Use mandate fleet forget ${fleet} ENTITY, or call fleet.forget(ENTITY) in its owner if the fleet stores no state`,
      )
    }
    const reason = outcome === 'nothing' ? 'There was nothing to remove:' : 'There is no notes topic, so'
    printMessage(`${reason} ${name} has no note (checkpoint) or run history. ${entityHint}`)
    return exitCodes.ok
  })
}

/** False also if no fleet can have that name, or if this principal may not see fleets, which `forget` does not need. */
async function isFleet(client: CoordinationClient, name: string): Promise<boolean> {
  try {
    if ((await durableFleets(internalsOf(client), {}))?.includes(name) === true) return true
    return (await new Fleet({ client, name }).members()).length > 0
  } catch (error) {
    if (isCoordinationError(error)) return false
    throw error
  }
}
