/** Writes the members and entities of a fleet for people. */
import { systemRuntime } from '../../base/runtime.js'
import { pollAdvice } from '../../base/waiting-advice.js'
import type { EntityStatus, MemberStatus, PlannedMove } from '../../fleet/index.js'
import { dueEntitiesText, pollError, stoppedText, stuckText } from '../../format/fleet/message-report.js'
import { printable } from './printable.js'
import { tableText } from './results.js'
import { localTime, nothing } from './status-text.js'

export function membersTable(members: readonly MemberStatus[]): string {
  if (members.length === 0) return 'The fleet has no member.'
  const now = systemRuntime.wallNow()
  const table = tableText({
    columns: ['MEMBER', 'STATE', 'OWNS', 'LOAD', 'WEIGHT', 'ADDRESS', 'VERSION', 'LOCATION', 'BYTES/S', 'LAST HEARD'],
    rows: members.map((member) => {
      const { memberId, state, load, weight, address, location, heardAt } = member
      const version = versionText(member)
      const heard = heardAt && `${Math.max(0, Math.round((now - heardAt) / 1_000))} s ago`
      const isAlive = state === 'live' || state === 'draining'
      const percent = isAlive ? `${Math.round(load * 100)} %${member.isSaturated ? ', saturated' : ''}` : undefined
      const bytes = isAlive ? member.bytesPerSecond : undefined
      return cells(memberId, state, ownedText(member), percent, weight, address, version, location, bytes, heard)
    }),
  })
  const unserved = new Set(members.flatMap((member) => member.unserved ?? []))
  const troubles = [
    ...[...unserved].map((work) => `Nobody serves ${work}; start a member, or cancel a drain.`),
    ...members.flatMap(troublesOf),
    ...members.flatMap(messageLines),
  ]
  return [table, ...troubles.map((line) => printable(line))].join('\n')
}

/** Counts what a member owns, such as `12`, `8 partitions` or `8 partitions, 3 feed() or lead() tasks`. */
export function ownedText({ owned, partitions }: MemberStatus): string {
  if (partitions === undefined) return String(owned)
  const others =
    owned > partitions ? `, ${owned - partitions} feed() or lead() task${owned - partitions === 1 ? '' : 's'}` : ''
  return `${partitions} partition${partitions === 1 ? '' : 's'}${others}`
}

function versionText({ version, shape }: MemberStatus): string | undefined {
  if (shape === undefined) return version
  return version === undefined ? `state version ${shape}` : `${version}, state version ${shape}`
}

function troublesOf({ memberId, state, isBarred, blocked, hottest }: MemberStatus): readonly string[] {
  const overloaded = `${memberId} is overloaded, and no other member can take its load; add members.`
  return [
    ...(isBarred && state !== 'gone' ? [`${memberId} is being decommissioned.`] : []),
    ...(blocked === undefined ? [] : [`The drain of ${memberId} is blocked: ${blocked}.`]),
    ...(hottest === undefined ? [] : [`${overloaded} Its busiest entity is ${hottest}.`]),
  ]
}

function messageLines({ memberId, messages }: MemberStatus): readonly string[] {
  if (messages === undefined || messages.pending + messages.stopped === 0) return []
  const { pending, overdueMs, stuck, stuckMessages, stopped, paused = 0, mostDue = [] } = messages
  const named = dueEntitiesText(mostDue)
  // `overdueMs` leaves out the entities that are in backoff or postponed.
  const apart = paused > 0 ? ', not counting entities in backoff or postponed' : ''
  const overdue = overdueMs < 1_000 ? '' : `, overdue by up to ${Math.round(overdueMs / 1_000)} s${apart}`
  const waiting = `Entities of ${memberId} in backoff after a failure, or postponed: ${paused}`
  const unnamed = stuck - stuckMessages.length
  return [
    `Pending messages of ${memberId}: ${pending}${overdue}.`,
    ...(named === '' ? [] : [`Entities of ${memberId} with the longest queues: ${named}.`]),
    ...(paused > 0 ? [`${waiting}; \`mandate fleet messages\` shows why.`] : []),
    ...stuckMessages.map((message) =>
      message.error === pollError
        ? `${stuckText(message)}. ${pollAdvice}.`
        : `${stuckText(message)}; \`mandate fleet messages\` shows why.`,
    ),
    ...(unnamed > 0 ? [`More stuck entities of ${memberId}: ${unnamed}; use \`mandate fleet messages\`.`] : []),
    ...(stopped > 0 ? [`${memberId}: ${stoppedText(stopped)}; use \`mandate fleet messages\`.`] : []),
  ]
}

export function planTable(moves: readonly PlannedMove[]): string {
  if (moves.length === 0) return 'Nothing would be moved.'
  return tableText({
    columns: ['ENTITY', 'FROM', 'TO', 'REASON'],
    rows: moves.map(({ entity, from, to, reason }) => cells(entity, from, to, reason)),
  })
}

export function entityTable({ entity, partition, state, owner, address, term, since, reason }: EntityStatus): string {
  const [column, cell] = partition === undefined ? [[], []] : [['PARTITION'], [partition]]
  return tableText({
    columns: ['ENTITY', ...column, 'STATE', 'OWNER', 'ADDRESS', 'TERM', 'SINCE', 'REASON'],
    rows: [cells(entity, ...cell, state, owner, address, term, since && localTime(since), reason)],
  })
}

export function entityChangeLine({ entity, partition, state, owner, term, reason }: EntityStatus): string {
  const within = partition === undefined || entity.startsWith('/') ? '' : `, partition ${partition}`
  const owned = owner === undefined ? '' : `, owner ${printable(owner)}, term ${term}, reason ${reason ?? nothing}`
  return `${localTime(systemRuntime.wallNow())}  ${printable(entity)}  ${state}${within}${owned}`
}

export function cells(...values: readonly (string | number | bigint | undefined)[]): readonly string[] {
  return values.map((value) => String(value ?? nothing))
}
