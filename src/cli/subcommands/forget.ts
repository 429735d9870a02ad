/** `mandate forget`: removes the note and the runs of a role, and what its dead members have left. */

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
import { unprobedStatus } from '../unprobed-status.js'

const entityHint = 'This command does not erase entities; for that, use mandate fleet forget FLEET ENTITY'

/**
 * Ends with 4 if a member holds the role and the notes topic exists. Ends with 2 if there was no note or run, and the
 * name reads as `FLEET/ENTITY`.
 */
export async function forget(role: string, flags: ClusterFlags): Promise<number> {
  return await withSession(flags, { client: { createTopic: false }, roles: [role] }, async ({ client }) => {
    const wait = {
      role,
      waitMs: 0,
      remedy: "stop the role's members first",
      leaseMs: leasePolicy({}).leaseMs,
      signal: new AbortController().signal,
      printMessage,
    }
    const before = await membersOf(client, role)
    const outcome = await whenFree(systemRuntime, client, wait, async () => {
      const outcome = await client.forget(role)
      return outcome === 'not-free' ? undefined : outcome
    })
    const name = JSON.stringify(role)
    const after = before.length === 0 ? [] : await membersOf(client, role, before)
    // If members remain, one that has gone may as well have left by itself.
    const hasCleared = before.length > 0 && after.length === 0
    if (hasCleared) printMessage(`Removed the lease and the queue of ${name}, left by ${namesOf(before)}`)
    if (after.length > 0) {
      printMessage(
        `The role ${name} stays listed, because of ${namesOf(after)}. A live member stays. To remove a crashed one, run this command again when the lease has expired`,
      )
    }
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
    if (hasCleared) return exitCodes.ok
    const reason = outcome === 'nothing' ? 'There was nothing to remove:' : 'There is no notes topic, so'
    printMessage(`${reason} ${name} has no note (checkpoint) or run history. ${entityHint}`)
    return exitCodes.ok
  })
}

/** The holder and the queue. They only serve a message, so a failure gives `otherwise`. */
async function membersOf(
  client: CoordinationClient,
  role: string,
  otherwise: readonly string[] = [],
): Promise<readonly string[]> {
  try {
    const { holder, roster } = await unprobedStatus(client, role, {})
    return [...new Set([...(holder === undefined ? [] : [holder]), ...roster.map(({ memberId }) => memberId)])]
  } catch (error) {
    if (isCoordinationError(error)) return otherwise
    throw error
  }
}

function namesOf([first, ...others]: readonly string[]): string {
  return others.length === 0 ? `member ${first}` : `member ${first} and ${others.length} more`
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
