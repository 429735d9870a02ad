/**
 * Fences the members of a fleet topic that was deleted. Their tokens are still valid, and the new log shows neither
 * them nor their entities.
 *
 * Rows of members and entities are written only after this fencing. So any such row proves that it is done, and only
 * the first members of an empty log look for former ones.
 */
import { isCoordinationError, isPermanent } from '../../base/errors.js'
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { type FleetName, memberRole } from '../../format/fleet/names.js'
import { type MemberId, parseMemberId } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { isOperatingFailure } from '../../kafka/requests/failures.js'
import { producersIn } from '../../kafka/requests/hanging.js'
import { retry, untilAborted } from '../../kafka/requests/retry.js'
import { Survey } from '../../kafka/requests/survey.js'
import { isFencedFailure, missingPermissionIn } from '../../kafka/requests/transaction.js'
import type { FleetLog } from '../log/fleet-log.js'
import { confirmNewTokens } from './dead-roles.js'
import { type FleetLogs, takeDown } from './take-down.js'

/** A member that joins or leaves right now has a lease and no row too. It gets this time to finish. */
const graceMs = 1_000
const checkIntervalMs = 10
/**
 * The search for writers of state only adds to the coordination topic, so a silent broker must not hold up the join.
 */
const writersSearchMs = 2_000

/**
 * Resolves when no member of an earlier fleet topic can commit. Call it before this process campaigns for its role, or
 * two that start together would each wait for the other's row.
 *
 * @throws the signal's reason; `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`.
 */
export async function fenceFormerMembers(
  services: Services,
  log: FleetLog,
  stateTopic: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { runtime, settings, diagnostics } = services
  const { fleet } = log.view
  const deadline = (): Deadline => services.firstReads.deadline(2 * settings.requestTimeoutMs, { signal })
  const check = (error: unknown): void => {
    const mayPass = isCoordinationError(error) ? !isPermanent(error) : isOperatingFailure(error)
    if (signal.aborted || !mayPass) throw error
    diagnostics.warn({ fleet, err: error }, 'The check for members of a deleted fleet topic failed; trying again')
  }
  await retry(runtime, untilAborted(signal), { check }, async () => {
    if (isInUse(log)) return
    const logs = { services, log, coordination: await services.log(deadline()) }
    const { members, writers } = await findOthers(logs, stateTopic, deadline())
    const isFormer = (member: MemberId): boolean => !isInUse(log) && mayHaveToken(logs, member, writers)
    const dueAt = runtime.monotonicNow() + graceMs
    while (members.some(isFormer) && runtime.monotonicNow() < dueAt) await sleep(runtime, checkIntervalMs, signal)
    await Promise.all(members.filter(isFormer).map((member) => fence(logs, member, () => isFormer(member), deadline())))
  })
}

function isInUse({ view: { members, entities } }: FleetLog): boolean {
  // An eviction writes a `gone` row without reading it back, so that row may be a former member's.
  return entities.newest.size > 0 || [...members.newest.values()].some(({ row }) => row?.isGone !== true)
}

/** The other member ids of which Kafka has a trace. This process fences its own predecessor when it takes its role. */
async function findOthers(
  logs: FleetLogs,
  stateTopic: string | undefined,
  deadline: Deadline,
): Promise<{ readonly members: readonly MemberId[]; readonly writers: readonly string[] }> {
  const { services, log, coordination } = logs
  const [writers] = await Promise.all([
    stateTopic === undefined ? [] : writersOf(services, stateTopic, deadline),
    coordination.readAllToEnd(undefined, deadline),
  ])
  const members = [...new Set([...coordination.knownRoles(), ...writers])]
    .flatMap((role) => memberOf(log.view.fleet, role) ?? [])
    .filter((member) => member !== services.settings.memberId)
  await confirmNewTokens(logs, members, deadline)
  return { members, writers }
}

function mayHaveToken({ log, coordination }: FleetLogs, member: MemberId, writers: readonly string[]): boolean {
  const role = memberRole(log.view.fleet, member)
  const state = coordination.stateOf(role)
  if (state === undefined) return true
  const { lease, registrations } = state
  // A user's own role with the fleet's prefix has members of other ids than its name gives.
  if (lease?.kind === 'lease') return lease.member === member
  if (registrations.some((registration) => registration.member !== member)) return false
  const newest = coordination.newestLeaseOffset(role)
  return lease?.kind === 'tombstone' ? newest !== lease.offset : newest !== -1n || writers.includes(role)
}

/** The transactional ids that have written to the topic. They outlast a coordination topic that was deleted too. */
async function writersOf(services: Services, topic: string, deadline: Deadline): Promise<readonly string[]> {
  const survey = new Survey(services.cluster)
  const search = { ...deadline, expiresAt: services.runtime.monotonicNow() + writersSearchMs }
  const producerIds = new Set((await producersIn(survey, [topic], search)).map(({ producerId }) => producerId))
  return producerIds.size === 0 ? [] : [...(await survey.transactionalIdsOf([...producerIds], search)).values()]
}

function memberOf(fleet: FleetName, transactionalId: string): MemberId | undefined {
  if (!transactionalId.startsWith(`${fleet}/`)) return undefined
  try {
    const member = parseMemberId(transactionalId.slice(fleet.length + 1))
    memberRole(fleet, member)
    return member
  } catch (error) {
    if (isCoordinationError(error, 'CONFIG')) return undefined
    throw error
  }
}

async function fence(logs: FleetLogs, member: MemberId, isFormer: () => boolean, deadline: Deadline): Promise<void> {
  const { services, log } = logs
  try {
    if (!(await takeDown(logs, member, isFormer, deadline))) return
  } catch (error) {
    // Another process has bumped the epoch since, which fences the old token too.
    if (isFencedFailure(error)) return
    throw missingPermissionIn(error) ?? error
  }
  const message = `The member '${member}' was fenced, because Kafka knows its transactional id but '${log.topic}' has no record of it; if that topic was deleted, see docs/operations/runbooks.md#a-deleted-topic`
  services.diagnostics.warn({ fleet: log.view.fleet, member }, message, 'two-owners')
}
