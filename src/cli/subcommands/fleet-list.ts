/** `mandate fleet list`: names the fleets that have a member or a state topic. */
import { isCoordinationError } from '../../base/errors.js'
import { internalsOf } from '../../client/internals.js'
import { Fleet } from '../../fleet/index.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import type { AskOptions, CoordinationClient } from '../../index.js'
import { isHeldByNamesake, prefixOf } from '../console/fleet-registry.js'
import { exitCodes } from '../exit-codes.js'
import { cells } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { openOutput, tableText } from '../output/results.js'
import { fleetSession, type ResultFlags, withSession } from '../session.js'
import { unprobedStatuses } from '../unprobed-status.js'

export async function listFleets(flags: ResultFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const ask = { timeoutMs: flags.timeoutMs }
  return await withSession(flags, fleetSession, async ({ client }) => {
    const [durable, roles] = await Promise.all([
      durableFleets(internalsOf(client), ask),
      unprobedStatuses(client, ask).catch(noneIfMissing),
    ])
    if (durable === undefined)
      printMessage('Kafka did not list its topics, so fleets without a live member may be missing; try again')
    const names = new Set([...(durable ?? []), ...roles.filter(isHeldByNamesake).map(prefixOf)])
    const summaries = [...names].sort().map((name) => summaryOf(client, name, durable ?? [], ask).catch(noneIfMissing))
    const fleets = (await Promise.all(summaries)).flat()
    output.print({ document: { fleets }, lines: fleets, text: fleetsText(fleets) })
    return exitCodes.ok
  })
}

/** Empty if the fleet has neither a live member nor stored state. */
async function summaryOf(client: CoordinationClient, name: string, durable: readonly string[], ask: AskOptions) {
  const fleet = new Fleet({ client, name })
  const [all, backlog] = await Promise.all([fleet.members(ask), fleet.backlog(ask)])
  const members = all.filter(({ state }) => state === 'live' || state === 'draining').map(({ memberId }) => memberId)
  const hasMessages = all.some(({ partitions }) => partitions !== undefined)
  if (members.length === 0 && !hasMessages && !durable.includes(name)) return []
  const { paused = 0, stuck } = backlog
  const pausedEntities = (backlog.pausedEntities ?? []).map(({ entity }) => entity)
  const stuckEntities = backlog.stuckMessages.map(({ entity }) => entity)
  const isComplete = hasMessages ? backlog.isComplete : members.length > 0
  return [{ fleet: name, members, paused, pausedEntities, stuck, stuckEntities, isComplete }]
}

function fleetsText(fleets: Awaited<ReturnType<typeof summaryOf>>): string {
  if (fleets.length === 0)
    return 'Found no fleet. One without a live member is listed only if you have the DESCRIBE permission on its state topic.'
  const rows = fleets.map(({ fleet, members, paused, pausedEntities, stuck, stuckEntities, isComplete }) => {
    const counts = [counted(paused, pausedEntities, isComplete), counted(stuck, stuckEntities, isComplete)]
    return cells(fleet, members.join(' ') || undefined, ...counts)
  })
  const columns = ['FLEET', 'LIVE MEMBERS', 'ENTITIES IN BACKOFF OR POSTPONED', 'ENTITIES THAT KEEP FAILING']
  const lines = [tableText({ columns, rows })]
  if (fleets.some(({ isComplete }) => !isComplete))
    lines.push('A count is unknown or too low until live members have reported on all partitions.')
  if (fleets.some(({ isComplete, paused, stuck }) => !isComplete || paused + stuck > 0))
    lines.push('`mandate fleet messages FLEET` lists the waiting messages, with their errors.')
  return lines.join('\n')
}

function counted(count: number, names: readonly string[], isComplete: boolean): string {
  if (!isComplete && count === 0) return 'unknown'
  const named = names.length === 0 ? '' : `: ${names.join(' ')}${count > names.length ? ' ...' : ''}`
  return `${isComplete ? '' : 'at least '}${count}${named}`
}

/** A new cluster lacks the topic of roles, and a role may begin with a name that no fleet can have. */
function noneIfMissing(error: unknown): never[] {
  if (isCoordinationError(error, 'CONFIG') || (isCoordinationError(error, 'TOPIC') && error.setting === 'existence'))
    return []
  throw error
}
