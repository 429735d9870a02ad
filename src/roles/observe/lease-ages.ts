/**
 * Probes the clocks of transaction coordinators, so that an observer knows at once when a lease ends.
 * `election/lease-age.ts` has the rules.
 *
 * It must not write, and it must not disturb a term: probes have their own channel, and a failed one only leaves the
 * lease undated.
 */
import { entryOf } from '../../base/maps.js'
import { type Instant, instantOf, longestSince } from '../../base/runtime.js'
import {
  allows,
  type ClockBounds,
  guessOf,
  isPrecise,
  type LeaseEnd,
  type LeaseEvidence,
  leaseEndOf,
  probeWaitMs,
  timesToConfirm,
  timesToSearch,
  unbounded,
} from '../../election/lease-age.js'
import type { RoleState } from '../../election/role-state.js'
import type { Role } from '../../format/names.js'
import type { Node } from '../../kafka/requests/api-table.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { transactionKey } from '../../kafka/requests/coordinator.js'
import { type Deadline, withinTime } from '../../kafka/requests/deadline.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { dispositionOf } from '../../kafka/requests/error-table.js'
import { isOperatingFailure, OperatingFailure } from '../../kafka/requests/failures.js'
import { SharedRequests } from '../../kafka/requests/shared-requests.js'

/** A role whose lease is of doubtful age, with a lookup that was sent after that lease was read. */
export interface UndatedRole {
  readonly state: RoleState
  readonly lookup: TransactionLookup
}

/**
 * Gives the end of a role's lease, if the evidence is complete. That lease may be one whose commit marker came after
 * the probes.
 */
export type LeaseEndOf = (state: RoleState | undefined) => LeaseEnd | undefined

interface Sample extends LeaseEvidence {
  readonly role: Role
  readonly lookup: TransactionLookup
}

/** One measurement of one broker's clock. */
interface Measurement {
  readonly node: Node
  readonly deadline: Deadline
  /** The id whose age the probes ask for, with its newest known start. */
  probed: Sample
  /** The other ids of the broker, oldest start first. One replaces `probed` if that role changes hands or moves. */
  readonly spares: Sample[]
  bounds: ClockBounds
}

/** A broker's clock can be set, so a measurement serves only for a short time. */
const measurementLastsMs = 5_000
/** Enough to find a clock within some days. */
const maxRounds = 10

export class LeaseAges {
  readonly #cluster: Cluster
  readonly #requests = new Map<number, SharedRequests<ClockBounds, readonly Sample[]>>()
  readonly #measured = new Map<number, { readonly bounds: ClockBounds; readonly at: Instant }>()
  /** The newest precise bounds of any broker. */
  #precise: ClockBounds | undefined
  #search: Promise<unknown> = Promise.resolve()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** @throws the signal's reason */
  async date(roles: readonly UndatedRole[], deadline: Deadline): Promise<LeaseEndOf> {
    const { coordinators, runtime } = this.#cluster
    const byBroker = new Map<number, { readonly node: Node; readonly samples: Sample[] }>()
    for (const { state, lookup } of roles) {
      const sample = sampleOf(state, lookup)
      const node = coordinators.known(transactionKey(state.role))
      if (sample !== undefined && node !== undefined)
        entryOf(byBroker, node.id, () => ({ node, samples: [] })).samples.push(sample)
    }
    const now = runtime.monotonicNow()
    const measured = new Map<Role, { readonly lookup: TransactionLookup; readonly bounds: ClockBounds }>()
    const dateAll = async (node: Node, samples: readonly Sample[]): Promise<void> => {
      // The call must return within its own timeout, even if the probes get no response.
      const within = { ...deadline, expiresAt: now + Math.min(waitMsFor(samples), (deadline.expiresAt - now) / 2) }
      const bounds = await withinTime(runtime, this.#requestsTo(node.id).ask(within, samples), within).catch(noBounds)
      for (const { role, lookup } of samples) measured.set(role, { lookup, bounds })
    }
    await Promise.all([...byBroker.values()].map(({ node, samples }) => dateAll(node, samples)))
    deadline.signal?.throwIfAborted()
    return (state) => {
      const known = state && measured.get(state.role)
      const sample = state && known && sampleOf(state, known.lookup)
      return sample && leaseEndOf(sample, known.bounds)
    }
  }

  #requestsTo(nodeId: number): SharedRequests<ClockBounds, readonly Sample[]> {
    const measure = (lists: readonly (readonly Sample[])[]): Promise<ClockBounds> => this.#measure(nodeId, lists.flat())
    return entryOf(this.#requests, nodeId, () => new SharedRequests(this.#cluster.runtime, measure))
  }

  async #measure(nodeId: number, samples: readonly Sample[]): Promise<ClockBounds> {
    const { connection, coordinators, runtime, requestTimeoutMs } = this.#cluster
    const timesLeft = (bounds: ClockBounds): readonly number[] => timesToSearch(samples, bounds, runtime.monotonicNow())
    const known = this.#measured.get(nodeId)
    const isFresh = known !== undefined && longestSince(runtime, known.at) < measurementLastsMs
    if (isFresh && timesLeft(known.bounds).length === 0) return known.bounds
    // The id with the oldest start is the least likely to begin a transaction between two probes.
    const spares = samples.toSorted((a, b) => a.startedAt - b.startedAt)
    const probed = spares.shift()
    const node = probed && coordinators.known(transactionKey(probed.role))
    if (probed === undefined || node?.id !== nodeId) return unbounded
    const at = instantOf(runtime)
    // The measurement outlasts its caller's wait, so that a slow login serves the next call.
    const deadline = { expiresAt: at.monotonic + waitMsFor(samples) + requestTimeoutMs }
    const measurement = { node, deadline, probed, spares, bounds: unbounded }
    try {
      await withinTime(runtime, this.#narrow(measurement, timesLeft), deadline)
    } catch (error) {
      // A request that timed out by itself would make the client close all its idle sockets, also those for renewals.
      connection.reset(node, 'clock')
      throw error
    }
    this.#measured.set(nodeId, { bounds: measurement.bounds, at })
    return measurement.bounds
  }

  async #narrow(measurement: Measurement, timesLeft: (bounds: ClockBounds) => readonly number[]): Promise<void> {
    const { runtime } = this.#cluster
    const isDone = (): boolean => timesLeft(measurement.bounds).length === 0
    const tryGuess = async (): Promise<void> => {
      const now = runtime.monotonicNow()
      const guess = guessOf(runtime.wallNow() - now, this.#precise)
      if (allows(measurement.bounds, guess))
        await probe(this.#cluster, measurement, timesToConfirm(guess, measurement.bounds, now))
    }
    const search = async (): Promise<void> => {
      await tryGuess()
      for (let round = 0; round < maxRounds && !isDone(); round++)
        await probe(this.#cluster, measurement, timesLeft(measurement.bounds))
      if (isPrecise(measurement.bounds)) this.#precise = measurement.bounds
    }
    await tryGuess()
    if (!isDone()) {
      // One broker is searched at a time, because its result is a good guess for the others.
      const queued = this.#search.then(search)
      this.#search = queued.catch(() => undefined)
      await queued
    }
    // No probe was listed, so the start may lie in the broker's future. Time has passed since the lookup, so one more
    // probe shows that.
    if (!Number.isFinite(measurement.bounds.least))
      await probe(this.#cluster, measurement, [measurement.probed.startedAt])
  }
}

function sampleOf({ role, lease }: RoleState, lookup: TransactionLookup): Sample | undefined {
  const { found, startTimeMs, respondedAt } = lookup
  // Before Kafka 4.1 an epoch bump keeps the start, so only the state shows the bump.
  if (lease?.kind !== 'lease' || !found || startTimeMs < 0n || lookup.state === 'Empty') return undefined
  const { appendTime, lengthMs, receivedAt } = lease
  if (appendTime === undefined || receivedAt > respondedAt) return undefined
  return { role, lookup, startedAt: Number(startTimeMs), respondedAt, appendedAt: Number(appendTime), lengthMs }
}

function waitMsFor(samples: readonly Sample[]): number {
  return probeWaitMs(samples.reduce((most, { lookup }) => Math.max(most, lookup.respondedAt - lookup.sentAt), 0))
}

function noBounds(error: unknown): ClockBounds {
  if (!isOperatingFailure(error)) throw error
  return unbounded
}

/**
 * Asks in one round trip whether the broker's clock is past each of `times`, and narrows the bounds.
 *
 * A list also lacks an id that the broker does not coordinate, or that this client may not describe. So the id is
 * described after the lists.
 *
 * @throws OperatingFailure if the responses prove nothing.
 */
async function probe(cluster: Cluster, measurement: Measurement, times: readonly number[]): Promise<void> {
  const { connection, runtime, requestTimeoutMs } = cluster
  const { node, deadline, probed } = measurement
  const { role, lookup, startedAt: before } = probed
  const { producerId } = lookup
  const sentAt = runtime.monotonicNow()
  if (sentAt >= deadline.expiresAt) throw new OperatingFailure('the time for probes is over')
  const options = { expiresAt: deadline.expiresAt + requestTimeoutMs }
  const list = async (longerThanMs: number) => {
    const request = { api: 'ListTransactions', states: [], producerIds: [producerId], longerThanMs } as const
    const { errorCode, transactions } = await connection.request(node, 'clock', request, options)
    const listed = transactions.find(({ transactionalId }) => transactionalId === role)
    if (dispositionOf('ListTransactions', errorCode) !== 'ok') throw unusable(role)
    // After an epoch bump the id is Empty. From Kafka 4.1 on it has no start, and is listed for any duration.
    return { longerThanMs, isListed: listed !== undefined, isBumped: listed?.state === 'Empty' }
  }
  const durations = new Set(times.map((time) => Math.max(0, Math.ceil(time - before))))
  const [lists, { transactions }] = await Promise.all([
    Promise.all([...durations].map(list)),
    connection.request(node, 'clock', { api: 'DescribeTransactions', transactionalIds: [role] }, options),
  ])
  const respondedAt = runtime.monotonicNow()
  const [described] = transactions
  const isSameId = described?.errorCode === 0 && described.producerId === producerId
  if (!isSameId || described.startTimeMs < before || lists.some(({ isBumped }) => isBumped)) {
    // The newest lease is the least likely to be taken over too.
    const spare = measurement.spares.pop()
    if (spare === undefined) throw unusable(role)
    measurement.probed = spare
    return await probe(cluster, measurement, times)
  }
  const after = Number(described.startTimeMs)
  let { least, most } = measurement.bounds
  if (after > before) least = Math.max(least, after - respondedAt)
  for (const { longerThanMs, isListed } of lists) {
    if (isListed) least = Math.max(least, before + longerThanMs - respondedAt)
    // Kafka's clock counts whole milliseconds.
    else most = Math.min(most, after + longerThanMs + 1 - sentAt)
  }
  if (least > most) throw unusable(role)
  measurement.bounds = { least, most }
  measurement.probed = { ...probed, startedAt: after }
}

function unusable(role: Role): OperatingFailure {
  return new OperatingFailure(`the coordinator of role '${role}', its producer or its clock changed during a probe`)
}
