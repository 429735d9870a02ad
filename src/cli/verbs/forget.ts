/** `mandate forget`: removes the note and the runs of a role. It leads the role for that, because only a leader's records count. */

import { systemRuntime } from '../../base/runtime.js'
import { internalsOf } from '../../client/internals.js'
import { leasePolicy } from '../../election/policy.js'
import { exitCodes } from '../exit-codes.js'
import { tell } from '../output/tell.js'
import { waitForRole } from '../run/role-wait.js'
import { type ClusterFlags, withSession } from '../session.js'

/** Ends with 4 if a member holds the role. */
export async function forget(role: string, flags: ClusterFlags): Promise<number> {
  return await withSession(flags, { client: { createTopic: false }, roles: [role] }, async ({ client }) => {
    const internals = internalsOf(client)
    const hasNotes = await internals.ask({}, 'forget', (bound) => internals.services.notes.readIfPresent([], bound))
    if (!hasNotes) {
      tell(`There is no topic of notes, so ${JSON.stringify(role)} has no note and no runs`)
      return exitCodes.ok
    }
    const wait = { role, waitMs: 0, leaseMs: leasePolicy({}).leaseMs, signal: new AbortController().signal, tell }
    const leadership = await waitForRole(systemRuntime, client, wait)
    await leadership.notes.forget()
    tell(`The note and the runs of ${JSON.stringify(role)} are removed`)
    return exitCodes.ok
  })
}
