/** What must hold in a fleet that is owned by partition, besides the guarantees of `update`. */
import { internalsOf } from '../../../../src/client/internals.js'
import { partitionShard } from '../../../../src/format/fleet/names.js'
import { readStamp } from '../../../../src/format/stamp.js'
import { type Committed, committedIn, type Ledger, textOf } from './ledger.js'
import type { FleetLife } from './life.js'
import { isSentMessage } from './messages/log.js'
import { dataTopic, effectsTopic, feedName, stateTopic } from './names.js'
import type { FleetWorld } from './world.js'

/** Partition 0 also has `/placement` and `/partitions`, which are written outside a transaction. */
const layoutKeys = 2

function partitionsOf({ setting }: FleetWorld): readonly number[] {
  return Array.from({ length: setting.statePartitions }, (_, partition) => partition)
}

export function violationsOfPartitions(world: FleetWorld, ledger: Ledger): readonly string[] {
  if (!world.isByPartition) return []
  const shards: readonly string[] = partitionsOf(world).map(partitionShard)
  const places = [
    ...partitionsOf(world).map((partition) => ({ topic: stateTopic, partition, shard: shards[partition] })),
    ...world.entities.map((entity, partition) => ({ topic: dataTopic, partition, shard: world.rowOf(entity) })),
    { topic: effectsTopic, partition: 0, shard: undefined },
  ]
  return [
    ...ledger.names
      .filter((name) => !shards.includes(name) && name !== `/${feedName}/0`)
      .map((name) => `${name} has a row`),
    ...places.flatMap((place) => outsideTerms(place, world, ledger)),
  ]
}

/**
 * The owner of the partition writes each record but those of messages and of their feeder. Its marker comes before the row that ends the term. A next owner may
 * ask for the partition's end as soon as it has read that row.
 */
function outsideTerms(
  {
    topic,
    partition,
    shard,
  }: { readonly topic: string; readonly partition: number; readonly shard?: string | undefined },
  { logs }: FleetWorld,
  { terms, writers }: Ledger,
): readonly string[] {
  const isOfFeed = ({ value }: Committed): boolean => textOf(value).startsWith(feedName)
  const records = committedIn(logs.of(topic, partition)).filter((record) => !isSentMessage(record) && !isOfFeed(record))
  return records.flatMap(({ offset, headers, producerId, markedAt }) => {
    const number = readStamp(headers)?.term ?? -1n
    const [term, writer] = [terms.get(number), writers.get(producerId)]
    const name = `the record at ${offset} of ${topic}-${partition} in term ${number}`
    if (term === undefined || term.member !== writer || term.entity !== (shard ?? term.entity)) {
      return [`${name} is by ${writer}, who never had that term of its partition`]
    }
    const lateMs = markedAt - (term.endedAt ?? markedAt)
    return lateMs > 0 ? [`${name} was committed ${lateMs} ms after the row that ended the term`] : []
  })
}

/** Each partition has an owner, and no member has two more than another. */
export function isSharedEvenly(world: FleetWorld): boolean {
  const ledger = world.ledger()
  const shares = world.living.map((life) => ownedBy(life, world, ledger).length)
  const owned = shares.reduce((sum, share) => sum + share, 0)
  return owned === world.setting.statePartitions && Math.max(...shares) - Math.min(...shares) <= 1
}

/** Each member polls the partitions that it owns, and holds their keys. */
export function indexesOwnPartitions(world: FleetWorld): boolean {
  const ledger = world.ledger()
  return world.living.every((life) => {
    const owned = ownedBy(life, world, ledger)
    const keys = owned.reduce((sum, partition) => sum + keysIn(partition, world), 0)
    return polledBy(life, world).join() === owned.join() && internalsOf(life.client).fleets()[0]?.indexedKeys === keys
  })
}

function ownedBy({ client }: FleetLife, world: FleetWorld, ledger: Ledger): readonly number[] {
  return partitionsOf(world).filter((partition) => ledger.ownerOf(partitionShard(partition)) === client.memberId)
}

function polledBy({ process }: FleetLife, world: FleetWorld): readonly number[] {
  const polled = [...world.openRequests]
    .flatMap(([request, sender]) => (sender === process && request.api === 'Fetch' ? request.topics : []))
    .flatMap(({ topic, partitions }) => (topic === stateTopic ? partitions.map(({ partition }) => partition) : []))
  return partitionsOf(world).filter((partition) => polled.includes(partition))
}

function keysIn(partition: number, { logs }: FleetWorld): number {
  const newest = new Map(committedIn(logs.of(stateTopic, partition)).map(({ key, value }) => [key?.join(), value]))
  return [...newest.values()].filter((value) => value !== null).length + (partition === 0 ? layoutKeys : 0)
}
