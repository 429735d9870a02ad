/** `mandate forget`: removes the note, the runs and the orders of a role, and what its dead members have left. */

import { isCoordinationError } from '../../base/errors.js'
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf } from '../../client/internals.js'
import { leasePolicy } from '../../election/policy.js'
import { Fleet } from '../../fleet/index.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import type { CoordinationClient } from '../../index.js'
import { CommandError, exitCodes, usageError } from '../exit-codes.js'
import { newForgetMember } from '../forget-member.js'
import { printMessage } from '../output/print-message.js'
import { whenFree } from '../run/role-wait.js'
import { type ClusterFlags, withSession } from '../session.js'
import { unprobedStatus } from '../unprobed-status.js'

const entityHint = 'This command does not erase entities; for that, use mandate fleet forget FLEET ENTITY'

/**
 * Ends with 4 if a member holds the role and the notes topic exists. Ends with 2 if there was no note, run or
 * member, and the name reads as `FLEET/ENTITY`.
 */
export async function forget(role: string, flags: ClusterFlags): Promise<number> {
  const options = { client: { createTopic: false, memberId: newForgetMember() }, roles: [role] }
  return await withSession(flags, options, async ({ client }) => {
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
    }).catch((error: unknown) => {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.timedOut) throw error
      throw new CommandError(
        error.exitCode,
        `Did not remove the note (checkpoint), the run history or the lease. ${error.message}`,
      )
    })
    const name = JSON.stringify(role)
    const hadMembers = idsOf(before).length > 0
    const after = hadMembers ? await membersOf(client, role, before) : nobody
    const stays = idsOf(after).length > 0
    // If members remain, one that has gone may as well have left by itself.
    const hasCleared = hadMembers && !stays
    if (hasCleared) printMessage(`Removed the lease and the queue of ${name}, left by ${namesOf(idsOf(before))}`)
    if (outcome === 'removed')
      printMessage(`Removed the note (checkpoint) and run history of ${name}, with any pause or waiting trigger`)
    else {
      if (!hadMembers) await refuseEntity(client, role)
      const reason = outcome === 'nothing' ? 'There was nothing to remove:' : 'There is no notes topic, so'
      const hint = stays ? '' : `. ${entityHint}`
      if (!hasCleared) printMessage(`${reason} ${name} has no note (checkpoint) or run history${hint}`)
    }
    if (stays) printMessage(keptText(name, after))
    return exitCodes.ok
  })
}

/** @throws a usage error if `role` reads as `FLEET/ENTITY`. */
async function refuseEntity(client: CoordinationClient, role: string): Promise<void> {
  const [, fleet] = /^([^/]+)\/(.+)$/s.exec(role) ?? []
  if (fleet === undefined || !(await isFleet(client, fleet))) return
  throw usageError(
    `Nothing was erased: ${JSON.stringify(role)} is not a role with a note (checkpoint) or run history, and this command does not erase entities. Use mandate fleet forget ${fleet} ENTITY, or call fleet.forget(ENTITY) in its owner if the fleet stores no state`,
  )
}

interface Members {
  readonly holder: string | undefined
  readonly queue: readonly string[]
}

const nobody: Members = { holder: undefined, queue: [] }

/** The members only serve a message, so a failure gives `otherwise`. */
async function membersOf(client: CoordinationClient, role: string, otherwise = nobody): Promise<Members> {
  try {
    const { holder, roster } = await unprobedStatus(client, role, {})
    return { holder, queue: roster.map(({ memberId }) => memberId).filter((memberId) => memberId !== holder) }
  } catch (error) {
    if (isCoordinationError(error)) return otherwise
    throw error
  }
}

function idsOf({ holder, queue }: Members): readonly string[] {
  return holder === undefined ? queue : [holder, ...queue]
}

function keptText(name: string, { holder, queue }: Members): string {
  const kept = [
    ...(holder === undefined ? [] : [`the lease of member ${holder}`]),
    ...(queue.length === 0 ? [] : [`the queue with ${namesOf(queue)}`]),
  ]
  return `Did not remove ${kept.join(' or ')}, so the role ${name} stays listed. To remove the role, stop its members, and run this command again when the lease has expired`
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
