/** `mandate fleet leftovers` and `prune`: list and remove what dead members and vacant entities have left in Kafka. */
import type { Leftover } from '../../fleet/index.js'
import { exitCodes } from '../exit-codes.js'
import { openOutput, tableText } from '../output/results.js'
import type { ResultFlags } from '../session.js'
import { withFleet } from './fleet.js'

export interface LeftoversFlags extends ResultFlags {
  readonly contains?: string
}

export interface PruneFlags extends LeftoversFlags {
  readonly notes?: boolean
  readonly bars?: boolean
}

export async function showLeftovers(name: string, flags: LeftoversFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const { contains, timeoutMs } = flags
  return await withFleet(name, flags, async (fleet) => {
    const leftovers = await fleet.leftovers({ contains, timeoutMs })
    const rows = leftovers.map(({ kind, name }) => [kind, name])
    const text = rows.length === 0 ? 'There are no orphaned records.' : tableText({ columns: ['KIND', 'NAME'], rows })
    output.print({ document: { fleet: name, leftovers }, lines: linesOf(name, leftovers), text })
    return exitCodes.ok
  })
}

export async function pruneFleet(name: string, flags: PruneFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const { contains, notes, bars, timeoutMs } = flags
  return await withFleet(name, flags, async (fleet) => {
    const removed = await fleet.prune({ contains, notes, bars, timeoutMs })
    const counts = new Map<string, number>()
    for (const { kind } of removed) counts.set(kind, (counts.get(kind) ?? 0) + 1)
    const rows = [...counts].map(([kind, count]) => [kind, String(count)])
    const text = rows.length === 0 ? 'Nothing was removed.' : tableText({ columns: ['KIND', 'REMOVED'], rows })
    output.print({ document: { fleet: name, removed }, lines: linesOf(name, removed), text })
    return exitCodes.ok
  })
}

function linesOf(fleet: string, leftovers: readonly Leftover[]): readonly object[] {
  return leftovers.map((leftover) => ({ fleet, ...leftover }))
}
