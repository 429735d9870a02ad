/** `mandate fleet list`: names the fleets that have a member or a state topic. */
import { isCoordinationError } from '../../base/errors.js'
import { internalsOf } from '../../client/internals.js'
import { Fleet } from '../../fleet/index.js'
import { backlogOf } from '../../fleet/observe/backlog.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import type { AskOptions, CoordinationClient } from '../../index.js'
import { isHeldByNamesake, prefixOf } from '../console/fleet-registry.js'
import { exitCodes } from '../exit-codes.js'
import { cells } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { openOutput, tableText } from '../output/results.js'
import { fleetSession, withSession } from '../session.js'
import type { FleetShowFlags } from './fleet.js'

export async function listFleets(flags: FleetShowFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const ask = { timeoutMs: flags.timeoutMs }
  return await withSession(flags, fleetSession, async ({ client }) => {
    const [durable, roles] = await Promise.all([
      durableFleets(internalsOf(client), ask),
      client.roles(ask).catch(noneIfMissing),
    ])
    if (durable === undefined) printMessage('Kafka did not list its topics, so fleets without a member are missing')
    const names = new Set([...(durable ?? []), ...roles.filter(isHeldByNamesake).map(prefixOf)])
    const all = await Promise.all([...names].sort().map((name) => summaryOf(client, name, ask).catch(noneIfMissing)))
    const fleets = all.flat().filter(({ fleet, members }) => members.length > 0 || durable?.includes(fleet))
    const rows = fleets.map(({ fleet, members, paused = 0, pausedEntities, stuck, stuckEntities }) =>
      cells(fleet, members.join(' ') || undefined, counted(paused, pausedEntities), counted(stuck, stuckEntities)),
    )
    const table = tableText({ columns: ['FLEET', 'MEMBERS', 'PAUSED', 'STUCK'], rows })
    output.print({ document: { fleets }, lines: fleets, text: rows.length === 0 ? 'There is no fleet.' : table })
    return exitCodes.ok
  })
}

async function summaryOf(client: CoordinationClient, fleet: string, ask: AskOptions) {
  const all = await new Fleet({ client, name: fleet }).members(ask)
  const { paused, pausedEntities = [], stuck, stuckMessages } = backlogOf(all, undefined)
  const members = all.filter(({ state }) => state === 'live' || state === 'draining').map(({ memberId }) => memberId)
  return {
    fleet,
    members,
    paused,
    pausedEntities: pausedEntities.map(({ entity }) => entity),
    stuck,
    stuckEntities: stuckMessages.map(({ entity }) => entity),
  }
}

function counted(count: number, names: readonly string[]): string {
  return names.length === 0 ? String(count) : `${count}: ${names.join(' ')}${count > names.length ? ' ...' : ''}`
}

/** A new cluster lacks the topic of roles, and a role may begin with a name that no fleet can have. */
function noneIfMissing(error: unknown): never[] {
  if (isCoordinationError(error, 'CONFIG') || (isCoordinationError(error, 'TOPIC') && error.setting === 'existence'))
    return []
  throw error
}
