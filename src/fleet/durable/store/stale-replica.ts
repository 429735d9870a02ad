/**
 * Proves that the leader of a state partition has a stale replica.
 *
 * A reader that finds a surviving canary has only a suspicion, because the cleaner may have removed the canary and its
 * tombstone during the read. The proof rests on no clock: a sound replica loses a record before it loses its tombstone.
 */
import { type CoordinationError, coordinationError, isCoordinationError, retriableError } from '../../../base/errors.js'
import { refusedReplicaRunbook } from '../../../base/retention.js'
import { type PassOptions, passOver, type Services, type TimedRecord } from '../../../client/internals.js'
import { isSameBytes, utf8 } from '../../../format/bytes.js'
import { Canaries, type Survivor } from '../../../format/fleet/canary.js'
import { atLeader, fetchAt, readingOf, type TopicPartition } from '../../../kafka/requests/at-leader.js'
import type { Cluster } from '../../../kafka/requests/cluster.js'
import type { Deadline } from '../../../kafka/requests/deadline.js'
import { OperatingFailure } from '../../../kafka/requests/failures.js'
import type { PartitionLeader } from '../../../kafka/requests/metadata.js'
import { retryRequest, untilAborted } from '../../../kafka/requests/retry.js'
import { SingleSource } from '../../../topics/read/single-source.js'

export interface ReplicaSource extends TopicPartition {
  readonly cluster: Cluster
  /** Runs one request, and gives it its deadline. */
  within<T>(request: (deadline: Deadline) => Promise<T>): Promise<T>
}

const maxReads = 3

export function staleReplicaError({ topic, partition }: TopicPartition, { node }: PartitionLeader): CoordinationError {
  const message = `Broker ${node.id} leads ${topic}-${partition} with a stale replica, in which deleted and aborted records may be back. Nothing is read from it until a sound replica leads; see ${refusedReplicaRunbook}`
  return coordinationError('TOPIC', message, { topic, setting: 'replica', found: 'stale', wanted: 'sound' })
}

export function isStaleReplicaError(error: unknown): boolean {
  return isCoordinationError(error, 'TOPIC') && error.setting === 'replica'
}

/**
 * The partition's leader, if its replica has the canary and lacks the tombstone. `accused` is an earlier result, which
 * needs no new proof while that leader stays.
 *
 * @throws `UNAUTHORIZED`; the signal's reason; `TRANSPORT` at a deadline.
 */
export async function staleLeader(
  source: ReplicaSource,
  survivor: Survivor,
  accused?: PartitionLeader,
): Promise<PartitionLeader | undefined> {
  const leaderNow = (): Promise<PartitionLeader> =>
    ask(source, (deadline) => atLeader(source.cluster, source, deadline, (leader) => Promise.resolve(leader)))
  for (;;) {
    const leader = await leaderNow()
    if (accused !== undefined && isSameLeader(leader, accused)) return accused
    if (!(await lacksOnlyTombstone(source, survivor))) return undefined
    // Each replica compacts alone, so responses of two leaders prove nothing.
    if (isSameLeader(leader, await leaderNow())) return leader
  }
}

/**
 * Returns the result of a read that has missed no tombstone of a canary, and repeats any other.
 * @throws `TOPIC` for a stale replica; as `staleLeader` and `read`.
 */
export async function readSoundReplica<T extends { readonly canaries: Canaries }>(
  source: ReplicaSource,
  read: () => Promise<T>,
): Promise<T> {
  for (let reads = 0; reads < maxReads; reads++) {
    const result = await read()
    const [survivor] = result.canaries.survivors
    if (survivor === undefined) return result
    const leader = await staleLeader(source, survivor)
    if (leader !== undefined) throw staleReplicaError(source, leader)
  }
  const message = `Compaction of ${source.topic}-${source.partition} overtook the read ${maxReads} times; try again, or raise the topic's delete.retention.ms`
  throw retriableError(message)
}

/** As `readSoundReplica`, for a function that reads all records of a `passOver`. */
export async function passOverSoundReplica<T>(
  services: Services,
  partition: number,
  pass: PassOptions & { readonly topicId: string | undefined },
  read: (batches: AsyncIterable<readonly TimedRecord[]>) => Promise<T>,
): Promise<T> {
  const { topic, topicId, signal, limit = (wait) => wait } = pass
  const within: ReplicaSource['within'] = (request) => limit(request(untilAborted(signal)))
  const source = new SingleSource()
  async function readFromOneBroker(): Promise<{ readonly canaries: Canaries; readonly result: T }> {
    const canaries = new Canaries(topicId)
    let isMixed = false
    const onBatches = (broker: number): void => {
      isMixed ||= !source.accepts(broker)
    }
    async function* batches(): AsyncGenerator<readonly TimedRecord[]> {
      for await (const records of passOver(services, partition, { ...pass, onBatches })) {
        if (isMixed) return
        for (const record of records) canaries.take(record)
        yield records
      }
    }
    source.begin()
    const result = await read(batches())
    return isMixed ? await readFromOneBroker() : { canaries, result }
  }
  const { result } = await readSoundReplica({ cluster: services.cluster, topic, partition, within }, readFromOneBroker)
  return result
}

/** Looks for the canary last, because the cleaner may run between any two requests. */
async function lacksOnlyTombstone(source: ReplicaSource, { key, offset, deniedAt }: Survivor): Promise<boolean> {
  const bytes = utf8(key)
  const recordsAt = (from: bigint) =>
    ask(source, async (deadline) => {
      const batches = await fetchAt(source.cluster, source, from, deadline)
      const last = batches.at(-1)
      if (last === undefined || last.lastOffset < from) throw new OperatingFailure(`nothing was read at offset ${from}`)
      const all = batches.flatMap(({ records, transactional }) => (transactional ? [] : records))
      return { ofKey: all.filter((one) => one.key !== null && isSameBytes(one.key, bytes)), next: last.lastOffset + 1n }
    })
  const hasCanary = async (): Promise<boolean> => (await recordsAt(offset)).ofKey.some((one) => one.offset === offset)
  // This first look only spares a sound replica the search.
  if (!(await hasCanary())) return false
  for (let position = offset; position <= deniedAt; ) {
    const { ofKey, next } = await recordsAt(position)
    if (ofKey.some((one) => one.offset > offset)) return false
    position = next
  }
  return await hasCanary()
}

function ask<T>(source: ReplicaSource, request: (deadline: Deadline) => Promise<T>): Promise<T> {
  const { runtime } = source.cluster
  return source.within((deadline) => retryRequest(runtime, readingOf(source), deadline, () => request(deadline)))
}

function isSameLeader(one: PartitionLeader, other: PartitionLeader): boolean {
  return one.node.id === other.node.id && one.leaderEpoch === other.leaderEpoch
}
