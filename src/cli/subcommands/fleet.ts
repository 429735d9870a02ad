/**
 * `mandate fleet show`, `watch` and `plan`: print the members of a fleet, the owners of its entities and the next
 * moves, without joining.
 */
import { Fleet } from '../../fleet/index.js'
import { stuckAdvice, stuckText } from '../../format/fleet/message-report.js'
import { exitCodes } from '../exit-codes.js'
import { entityChangeLine, entityTable, membersTable, planTable } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { openOutput, streamUntilUnread } from '../output/results.js'
import { type ClusterFlags, fleetSession, type OutputFlags, type ResultFlags, withSession } from '../session.js'

/** Ends with 3 if the entity has no live owner, or the fleet no live member. */
export async function showFleet(name: string, entity: string | undefined, flags: ResultFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const ask = { timeoutMs: flags.timeoutMs }
  return await withFleet(name, flags, async (fleet) => {
    const status = entity === undefined ? undefined : await fleet.describe(entity, ask)
    const members = await fleet.members(ask)
    const live = members.filter(({ state }) => state === 'live' || state === 'draining')
    if (status === undefined) {
      const lines = members.map((member) => ({ fleet: name, ...member }))
      output.print({ document: { fleet: name, members }, lines, text: membersTable(members) })
      if (members.length === 0) printMessage(noMemberHint(name))
    } else {
      const { stuck = 0, stuckMessages = [] } =
        members.find(({ memberId }) => memberId === status.owner)?.messages ?? {}
      const stuckMessage = stuckMessages.find((message) => message.entity === status.entity)
      const trouble = stuckMessage ? [printable(stuckText(stuckMessage)), stuckAdvice(name, stuckMessage)] : []
      const text = [entityTable(status), ...trouble].join('\n')
      output.print({ document: { fleet: name, ...status, stuckMessage }, text })
      if (stuckMessage === undefined && stuck > stuckMessages.length) {
        printMessage(
          `This entity may be stuck too, because its owner reports only some of its ${stuck} stuck entities; check with \`mandate fleet messages\``,
        )
      }
    }
    const isServed = live.some(({ memberId }) => status === undefined || status.owner === memberId)
    return isServed ? exitCodes.ok : exitCodes.notHeld
  })
}

export async function watchFleet(name: string, entities: readonly string[], flags: OutputFlags): Promise<number> {
  const output = openOutput(flags.output, 'ndjson')
  return await withFleet(name, flags, (fleet) =>
    streamUntilUnread(
      (signal) => fleet.watch(entities.length === 0 ? undefined : entities, { signal }),
      (status) => output.stream({ fleet: name, ...status }, entityChangeLine(status)),
    ),
  )
}

export async function planFleet(name: string, flags: ResultFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withFleet(name, flags, async (fleet) => {
    const moves = await fleet.plan({ timeoutMs: flags.timeoutMs })
    const isEmpty = moves.length === 0 && (await fleet.members({ timeoutMs: flags.timeoutMs })).length === 0
    if (isEmpty) printMessage(noMemberHint(name))
    const lines = moves.map((move) => ({ fleet: name, ...move }))
    output.print({ document: { fleet: name, moves }, lines, text: planTable(moves) })
    return exitCodes.ok
  })
}

function noMemberHint(name: string): string {
  return `The fleet ${JSON.stringify(name)} has no member. If its clients set the option topic, give the same --topic. If it has stored state, \`mandate fleet messages\` lists what waits for a member`
}

export function withFleet(name: string, flags: ClusterFlags, use: (fleet: Fleet) => Promise<number>): Promise<number> {
  return withSession(flags, fleetSession, ({ client }) => use(new Fleet({ client, name })))
}
