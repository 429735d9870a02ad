/** A service whose fleet, role and group share one name, the traffic that ages its topics, and the first calls of its new processes. */
import { randomUUID } from 'node:crypto'
import type { Fleet } from '../../../src/fleet/index.js'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { encodeStateHeader, stateHeader, stateTopic } from '../../../src/format/fleet/state.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import { notesTopic } from '../../../src/format/notes/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import { encodePositionKey, encodePositionRow } from '../../../src/format/position.js'
import {
  type CoordinationClient,
  encodeKey,
  encodeLease,
  encodeRegistration,
  FencingToken,
  parseMemberId,
  parseRole,
} from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { makeTopics } from '../../support/topics.js'
import { type Commit, type Content, producers, type Traffic } from './aged-topics.js'

export interface Service {
  /** Its coordination topic. */
  readonly topic: string
  readonly statePartitions: number
  /** Whether its fleet is owned by partition. It may share its other topics with a service whose fleet is not. Default false. */
  readonly isByPartition?: boolean
  /** Each so many commits to the fleet topic release an entity for good. Default none. */
  readonly releasesEvery?: number
}

/** The build that makes the calls, and where. */
export interface Caller {
  readonly CoordinationClient: typeof CoordinationClient
  readonly Fleet: typeof Fleet
  readonly brokers: readonly string[]
  readonly service: Service
  readonly requestTimeoutMs?: number
  /** `durable.timeoutMs` */
  readonly loadTimeoutMs?: number
}

/** Wraps the call that counts, without what it needs first. */
export type Timer = <T>(call: () => Promise<T>) => Promise<T>

const name = 'orders'
/** Of the coordination topic, the fleet topic and the notes topic. */
const partitions = 16
const partition = rolePartition(name, partitions)
const entities = Array.from({ length: 64 }, (_, index) => `order-${index}`)

export const note = 'the last note'
export const firstMessage = 'the first message'
/** The member that is registered for `busyRole`, and the count of each entity, in the tail of an aged log. */
export const [busyMember, agedCount] = ['busy-member', 1_000]

function firstOf(nameOf: (attempt: number) => string, fits: (name: string) => boolean): string {
  for (let attempt = 0; ; attempt++) {
    const candidate = nameOf(attempt)
    if (fits(candidate)) return candidate
  }
}

const isBeside = (other: string): boolean => rolePartition(other, partitions) === partition
const busyRoles = Array.from({ length: producers }, (_, index) => firstOf((n) => `busy-${index}-${n}`, isBeside))
/** A role in the service's partition that aging gives a registration. */
const busyRole = busyRoles[0] ?? ''
const busyGroup = firstOf((n) => `busy-group-${n}`, isBeside)
const partitionedName = firstOf((n) => `${name}-by-partition-${n}`, isBeside)
const fleetNameOf = ({ isByPartition }: Service): string => (isByPartition ? partitionedName : name)
const freshName = (): string => randomUUID().slice(0, 8)

const inputOf = ({ topic }: Service): string => `${topic}-input`

export function topicsOf(service: Service): Record<'coordination' | 'fleet' | 'notes' | 'state', string> {
  const { topic } = service
  const state = stateTopic(topic, parseFleetName(fleetNameOf(service)))
  return { coordination: topic, fleet: fleetTopic(topic), notes: notesTopic(topic), state }
}

/** Lets the library make the topics, and leaves a note, a message and a count of 1 in each entity. */
export async function foundService(caller: Caller): Promise<void> {
  const { brokers, service } = caller
  await makeTopics(brokers, [{ topic: inputOf(service), numPartitions: 1 }])
  await starts.update(caller, (call) => call())
  await using client = clientOf(caller)
  const leadership = await client.acquire(name)
  await leadership.send({ topic: inputOf(service), messages: [{ value: firstMessage }] }, { note })
}

/** So many markers a second in each topic: in the service's partition, or over all partitions of its state. */
export function trafficOf(service: Service, markersPerSecond: number): readonly Traffic[] {
  const topics = topicsOf(service)
  const fleet = parseFleetName(fleetNameOf(service))
  const releasedKey = ({ number }: Commit): Uint8Array =>
    encodeFleetKey({ kind: 'entity', fleet, entity: parseEntityName(fleet, `released-${number}`) })
  const ofState = Array.from({ length: service.statePartitions }, (_, partition): Traffic => {
    const own = entities.filter((entity) => rolePartition(entity, service.statePartitions) === partition)
    const keys =
      own.length > 0
        ? own
        : [
            firstOf(
              (n) => `other-${n}`,
              (one) => rolePartition(one, service.statePartitions) === partition,
            ),
          ]
    const record = ({ number }: Commit): Content => update(keys[number % keys.length] ?? '', number)
    return { topic: topics.state, partition, markersPerSecond: markersPerSecond / service.statePartitions, record }
  })
  const tombstones =
    service.releasesEvery === undefined ? undefined : { every: service.releasesEvery, key: releasedKey }
  return [
    { topic: topics.coordination, partition, markersPerSecond, record: renewal },
    { topic: topics.notes, partition, markersPerSecond, record: position },
    { topic: topics.fleet, partition, markersPerSecond, record: position, tombstones },
    ...ofState,
  ]
}

/** No coordinator knows these producers, so a reader folds their leases but believes none. A rare registration shows how far it read. */
function renewal({ number, producer, at }: Commit): Content {
  const member = parseMemberId(busyMember)
  if (number % 50 === 49) {
    const key = encodeKey({ kind: 'registration', role: parseRole(busyRole), member })
    return { key, value: encodeRegistration({ member, registeredAt: BigInt(at) }), headers: [] }
  }
  const token = FencingToken.of(BigInt(producer.id), 0)
  const lease = { member, token, grantedAt: BigInt(at), deadline: BigInt(at + 30_000) }
  const role = parseRole(busyRoles[number % producers] ?? '')
  return { key: encodeKey({ kind: 'lease', role }), value: encodeLease(lease), headers: [] }
}

function position({ number }: Commit): Content {
  return {
    key: encodePositionKey({ group: busyGroup, topic: 'busy-input', partition: number % producers }),
    value: encodePositionRow({
      offset: BigInt(number),
      leaderEpoch: 0,
      topicId: 'A'.repeat(22),
      firstPartitions: producers,
    }),
    headers: [],
  }
}

const agedState = Buffer.from(JSON.stringify({ count: agedCount, details: 'x'.repeat(173) }))

function update(entity: string, number: number): Content {
  const ids = encodeStateHeader({ first: 0, next: 0, ids: [{ id: `id-${number}`, ageMs: 0, answer: `${agedCount}` }] })
  return { key: Buffer.from(entity), value: agedState, headers: [[stateHeader, Buffer.from(ids)]] }
}

/** A member's own role lies in a young partition, so that a fleet's start reads only one aged partition. */
function clientOf({ CoordinationClient, brokers, service, requestTimeoutMs }: Caller): CoordinationClient {
  const kafka = kafkaAt(brokers)
  const memberId = firstOf(freshName, (member) => !isBeside(`${fleetNameOf(service)}/${member}`))
  return new CoordinationClient({ kafka, topic: service.topic, memberId, requestTimeoutMs })
}

function fleetOf({ Fleet, service, loadTimeoutMs }: Caller, client: CoordinationClient) {
  const durable = { initial: () => ({ count: 0 }), partitions: service.statePartitions, timeoutMs: loadTimeoutMs }
  const placement = service.isByPartition ? 'partition' : 'here'
  return new Fleet<undefined, { count: number }>({ client, name: fleetNameOf(service), placement, durable })
}

/** Raises the count of all 64 entities at once, and resolves with the different counts. */
async function raiseAll(fleet: ReturnType<typeof fleetOf>): Promise<readonly number[]> {
  const raise = async (entity: string): Promise<number> => {
    await using opened = await fleet.open(entity)
    return await opened.update((state) => ++state.count)
  }
  return [...new Set(await Promise.all(entities.map(raise)))]
}

/** As `starts.update`, with the time of `join`. By partition a member begins to read its state there. */
export async function joinAndUpdate(caller: Caller, timed: Timer): Promise<readonly number[]> {
  await using client = clientOf(caller)
  const fleet = fleetOf(caller, client)
  return await timed(() => fleet.join().then(() => raiseAll(fleet)))
}

/** A member that stays. Without one, a `join` also reads the whole coordination topic, to look for former members. */
export async function standingMember(caller: Caller): Promise<CoordinationClient> {
  const client = clientOf(caller)
  await fleetOf(caller, client).join()
  return client
}

/** Each makes a fresh client, and resolves with what shows that the call has read the log. They can run side by side. */
export const starts = {
  /** The term of a new role, which is an offset at the end of the log. */
  async acquire(caller: Caller, timed: Timer): Promise<bigint> {
    await using client = clientOf(caller)
    const role = firstOf(freshName, isBeside)
    return BigInt((await timed(() => client.acquire(role))).term)
  },

  /** The first member of the roster. */
  async describe(caller: Caller, timed: Timer): Promise<string | undefined> {
    await using client = clientOf(caller)
    return (await timed(() => client.describe(busyRole))).roster[0]?.memberId
  },

  /** Whether the fleet lists the member. */
  async join(caller: Caller, timed: Timer): Promise<boolean> {
    await using client = clientOf(caller)
    const fleet = fleetOf(caller, client)
    await timed(() => fleet.join())
    return (await fleet.members()).some(({ memberId }) => memberId === client.memberId)
  },

  async lastNote(caller: Caller, timed: Timer): Promise<string | undefined> {
    await using client = clientOf(caller)
    const leadership = await client.acquire(name)
    return (await timed(() => leadership.lastNote()))?.text
  },

  /** The new group's position lies in the partition of the service's name. Its leader's role lies in a young one. */
  async firstBatch(caller: Caller, timed: Timer): Promise<string | undefined> {
    await using client = clientOf(caller)
    const leadership = await client.acquire(firstOf(freshName, (role) => !isBeside(role)))
    const options = { groupId: firstOf(freshName, isBeside), from: 'earliest' } as const
    const batches = leadership.read(inputOf(caller.service), options)[Symbol.asyncIterator]()
    const first = await timed(() => batches.next())
    await batches.return?.()
    return first.done ? undefined : first.value.messages[0]?.value?.toString()
  },

  async update(caller: Caller, timed: Timer): Promise<readonly number[]> {
    await using client = clientOf(caller)
    const fleet = fleetOf(caller, client)
    await fleet.join()
    return await timed(() => raiseAll(fleet))
  },
}
