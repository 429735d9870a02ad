/** How the overview and the page of a fleet name, order and count members. It changes no element of the page. */
import { ago } from './text.js'

/** @typedef {import('./model.js').Member} Member */

/**
 * The last report of a dead member is not shown as today's.
 * @param {Member} member
 */
export function isAlive({ state }) {
  return state === 'live' || state === 'draining'
}

/** @param {Member} member */
export function stateOf(member) {
  if (member.isStale && member.state !== 'gone') return 'unknown'
  if (!isAlive(member)) return member.state
  if (member.isLate) return 'late'
  if (member.blocked !== undefined) return 'blocked'
  if (member.isStranded) return 'stranded'
  return member.isSaturated && member.state === 'live' ? 'saturated' : member.state
}

/**
 * Whether a member has died, and none is left to take its work.
 * @param {readonly string[]} states
 */
export function areAllDead(states) {
  return states.includes('expired') && states.every((state) => state === 'expired' || state === 'gone')
}

export const lateAdvice = 'Check that the member runs, reaches Kafka, and does not block its event loop.'

export const unservedText = 'Unserved: the fleet has stored state and no member, so its messages and timers wait.'

/**
 * Names the work that nobody serves, because its last member is drained.
 * @param {readonly Member[]} members
 */
export function unservedIn(members) {
  if (members.length > 0 && members.every(({ state }) => state === 'gone')) return 'the fleet'
  return members.find((member) => isAlive(member) && member.unserved !== undefined)?.unserved
}

/**
 * Adds up the living members' reports of pending and stuck messages.
 * @param {readonly Member[]} members
 */
export function messagesIn(members) {
  const reports = members.filter(isAlive).flatMap(({ messages }) => messages ?? [])
  return {
    pending: reports.reduce((sum, { pending }) => sum + pending, 0),
    overdueMs: Math.max(0, ...reports.map(({ overdueMs }) => overdueMs)),
    stuck: reports.reduce((sum, { stuck }) => sum + stuck, 0),
    paused: reports.reduce((sum, { paused = 0 }) => sum + paused, 0),
    stopped: reports.reduce((sum, { stopped }) => sum + stopped, 0),
    pausedEntities: reports.flatMap(({ pausedEntities = [] }) => pausedEntities).sort((a, b) => b.due - a.due),
    stuckMessages: reports.flatMap(({ stuckMessages }) => stuckMessages),
  }
}

/**
 * Members that need attention come first, and barred ids last.
 * @param {Member} member
 */
export function rankOf(member) {
  return ['live', 'gone'].indexOf(stateOf(member))
}

/** @param {Member} member */
export function versionOf({ version, shape }) {
  if (shape === undefined) return version
  return version === undefined ? `state version ${shape}` : `${version}, state version ${shape}`
}

/**
 * @param {Member} member
 * @param {number} [ageMs] The age of `member` itself.
 */
export function lastHeard({ silentMs }, ageMs = 0) {
  return silentMs === undefined ? undefined : ago(silentMs + ageMs)
}

/** @param {readonly Member[]} members */
export function sumsOf(members) {
  const states = members.map(stateOf)
  const counts = [...new Set(states)].sort().map((state) => `${states.filter((one) => one === state).length} ${state}`)
  const owned = members.reduce((sum, member) => sum + member.owned, 0)
  const partitions = members.reduce((sum, member) => sum + (member.partitions ?? 0), 0)
  const isByPartition = members.some((member) => member.partitions !== undefined)
  const { pending, overdueMs, stuck, paused } = messagesIn(members)
  const apart = paused > 0 ? ', not counting entities in backoff or postponed' : ''
  const overdue =
    overdueMs < 1_000 ? '' : `, overdue by up to ${Math.round(overdueMs / 1_000).toLocaleString()} s${apart}`
  return [
    `Members: ${counts.join(', ')}.`,
    ...(isByPartition ? [`Partitions: ${partitions.toLocaleString()}.`] : []),
    ...(isByPartition && owned === partitions
      ? []
      : [
          `${isByPartition ? 'Running feed() and lead() tasks' : 'Entities and shards'}: ${(owned - partitions).toLocaleString()}.`,
        ]),
    ...(pending === 0 ? [] : [`Pending messages: ${pending.toLocaleString()}${overdue}.`]),
    ...(paused === 0 ? [] : [`Entities in backoff or postponed: ${paused.toLocaleString()}.`]),
    ...(stuck === 0 ? [] : [`Stuck entities: ${stuck.toLocaleString()}.`]),
  ].join(' ')
}
