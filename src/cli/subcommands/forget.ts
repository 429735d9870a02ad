/** `mandate forget`: removes the note and the runs of a role. */
import { systemRuntime } from '../../base/runtime.js'
import { leasePolicy } from '../../election/policy.js'
import { exitCodes } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { whenFree } from '../run/role-wait.js'
import { type ClusterFlags, withSession } from '../session.js'

/** Ends with 4 if a member holds the role. */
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
    if (outcome === 'removed') printMessage(`The note and the runs of ${name} are removed`)
    else if (outcome === 'nothing') printMessage(`There was nothing to remove: ${name} has no note and no runs`)
    else printMessage(`There is no notes topic, so ${name} has no note and no runs`)
    return exitCodes.ok
  })
}
