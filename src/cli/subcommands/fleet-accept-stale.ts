/** `mandate fleet accept-stale`: lets a fleet go on although no sound replica of a state partition is left. */
import { whatComesBack } from '../../base/retention.js'
import { internalsOf } from '../../client/internals.js'
import { acceptStaleReplicas } from '../../fleet/operate/accept-stale.js'
import { exitCodes } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { openOutput } from '../output/results.js'
import { fleetSession, type ResultFlags, withSession } from '../session.js'

export async function acceptStale(fleet: string, flags: ResultFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, fleetSession, async ({ client }) => {
    const partitions = await acceptStaleReplicas(internalsOf(client), fleet, flags.timeoutMs)
    const text =
      partitions.length === 0
        ? 'No partition is led by a stale replica. Nothing was changed.'
        : `Accepted the stale replicas of these partitions: ${partitions.join(', ')}. The members serve them again.`
    output.print({ document: { fleet, partitions }, text })
    if (partitions.length > 0) printMessage(`Erased entities may be back; see ${whatComesBack}`)
    return exitCodes.ok
  })
}
