/** `mandate describe` and `mandate roles`: print who holds the named roles, or all of them. */
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf, isProven, untilProven, withNote } from '../../client/internals.js'
import type { LeadershipStatus } from '../../election/status.js'
import { newWithJson } from '../../format/json.js'
import type { CoordinationClient, PastRun, StatusWithNote } from '../../index.js'
import { exitCodes } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { withProgress } from '../output/progress.js'
import { openOutput } from '../output/results.js'
import { runsBlock } from '../output/runs-text.js'
import { checkpointLines, rolesTable, statusBlock, unprovenNote, vacantNote } from '../output/status-text.js'
import { readableRuns } from '../readable-runs.js'
import { type WaitFlags, withSession } from '../session.js'
import { unprobedStatus, unprobedStatuses } from '../unprobed-status.js'

export type DescribeFlags = WaitFlags & { readonly notes?: boolean }
type StatusWithRuns = StatusWithNote & { readonly runs?: readonly PastRun[] }

/** Ends with 3 if a named role is not held. */
export async function describe(roles: readonly string[], flags: DescribeFlags): Promise<number> {
  const { waitMs = 0, notes = false, timeoutMs } = flags
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, { client: { createTopic: false }, roles }, async ({ client }) => {
    const options = { timeoutMs }
    const askAll = () => (waitMs > 0 ? unprobedStatuses(client, options) : client.roles(options))
    const askOne = (role: string) =>
      waitMs > 0 ? unprobedStatus(client, role, options) : client.describe(role, options)
    const ask = (): Promise<readonly LeadershipStatus[]> =>
      roles.length === 0 ? askAll() : Promise.all(roles.map(askOne))
    const statuses: readonly StatusWithRuns[] = await withProgress('reading the coordination topic', async (show) => {
      const proven = await untilProven(systemRuntime, waitMs, async () => {
        const response = await ask()
        show('waiting until leases are renewed or expire')
        return response
      })
      const found = notes ? await withNotes(client, proven, timeoutMs) : proven
      return roles.length === 0 ? found : Promise.all(found.map((status) => withRuns(client, status, timeoutMs)))
    })
    const blockOf = (status: StatusWithRuns): string =>
      statusBlock(status) + (notes ? checkpointLines(status) : '') + runsBlock(status.runs)
    const hasBlocks = (notes ? statuses : roles).length > 0
    const text = hasBlocks ? statuses.map(blockOf).join('\n') + vacantNote(statuses) : rolesTable(statuses)
    const lines: readonly LeadershipStatus[] = statuses
    output.print({ document: { roles: lines }, lines, text: text + unprovenNote(statuses, waitMs) })
    const areHeld = statuses.every((status) => isHeld(status) && (waitMs === 0 || isProven(status)))
    return roles.length === 0 || areHeld ? exitCodes.ok : exitCodes.notHeld
  })
}

async function withNotes(client: CoordinationClient, statuses: readonly LeadershipStatus[], timeoutMs: number) {
  const { ask, services } = internalsOf(client)
  const roles = statuses.map(({ role }) => role)
  await ask({ timeoutMs }, 'describe --notes', (deadline) => services.notes.readIfPresent(roles, deadline))
  return statuses.map((status) => withNote(status, services.notes.rowsOf(status.role).note))
}

async function withRuns(
  client: CoordinationClient,
  status: LeadershipStatus,
  timeoutMs: number,
): Promise<StatusWithRuns> {
  const { runs, problem } = await readableRuns(client, status.role, timeoutMs)
  if (problem !== undefined)
    printMessage(`Could not read the past runs of job ${JSON.stringify(status.role)}: ${problem}`)
  return runs.length === 0 ? status : newWithJson({ ...status, runs })
}

function isHeld({ state, authority }: LeadershipStatus): boolean {
  return (state === 'held' || state === 'unproven') && authority !== 'superseded'
}
