/** Checks the vectors that give a whole log. A real member reads it from a cluster in memory. */

import { isCoordinationError } from '../../../base/errors.js'
import { internalsOf } from '../../../client/internals.js'
import { Fleet } from '../../../fleet/fleet.js'
import { utf8 } from '../../../format/bytes.js'
import { encodeLayout, partitionsKey, placementKey, placementValue } from '../../../format/fleet/state.js'
import { CoordinationClient } from '../../../index.js'
import { appendPlain } from '../../../kafka/requests/plain-append.js'
import { ManualClock, MemoryCluster } from '../../../testing/index.js'
import type { SettledRecord } from '../../../topics/read/markers.js'
import { same } from './check.js'

export type KeysAndValues = readonly (readonly [key: string, value: string | null])[]

type Log = readonly (readonly [partition: number, appendTime: string | number, key: string, value: string | null])[]

const name = 'accounts'
const topic = '__coordination_fleet-accounts'
const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
const ignore = (): void => undefined
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const receivingMs = 2_000

export function settledRecord(
  offset: number,
  key: Uint8Array,
  value: Uint8Array | null,
  appendTime = 0n,
): SettledRecord {
  const batch = { transactional: true, producerId: 1n, producerEpoch: 0, leaderEpoch: 0, receivedAt: 0 }
  return { ...batch, appendTime, offset: BigInt(offset), key, value, headers: [] }
}

export async function checkLayoutLog({
  partitions,
  records,
  acceptedBy,
}: {
  partitions: number
  records: KeysAndValues
  acceptedBy: string | null
}): Promise<void> {
  const { clock, client } = await clusterWith(
    partitions,
    records.map((record) => [0, 0, ...record]),
    0,
  )
  for (const [way, placement] of [
    ['entity', 'here'],
    ['partition', 'partition'],
  ] as const) {
    const fleet = new Fleet({ client, name, placement, durable: { initial: () => ({}), partitions } })
    const refusal = await clock
      .settle(fleet.join())
      .catch((error: unknown) => isCoordinationError(error, 'TOPIC') && error.topic)
    same(refusal, way === acceptedBy ? undefined : topic)
    await clock.settle(fleet.leave())
  }
}

export async function checkMessageLog(vector: {
  partitions: number
  records: Log
  now: string
  received: object
  left: readonly string[]
}): Promise<void> {
  const { received, pending } = await receiveAll(vector.partitions, vector.records, Number(vector.now))
  same([received, pending], [vector.received, vector.left])
}

export async function checkTimerLog(vector: {
  records: KeysAndValues
  appendTime: number
  now: number
  received: unknown
  left: unknown
}): Promise<void> {
  const log: Log = vector.records.map((record) => [0, vector.appendTime, ...record])
  const { received, pending, stored } = await receiveAll(1, log, vector.now)
  same([received.acme ?? [], stored.get('/t/acme') ?? null, pending], [vector.received, vector.left, []])
}

async function receiveAll(partitions: number, log: Log, now: number) {
  const layout: Log = [
    [0, 0, placementKey, placementValue],
    [0, 0, partitionsKey, encodeLayout({ partitions, isByPartition: true })],
  ]
  const { clock, cluster, client } = await clusterWith(partitions, [...layout, ...log], now)
  const received: Record<string, unknown[]> = {}
  const receive = (_state: object, body: unknown, turn: { readonly name: string }): void => {
    received[turn.name] = [...(received[turn.name] ?? []), body]
  }
  await clock.settle(new Fleet({ client, name, durable: { initial: () => ({}), partitions, receive } }).join())
  await clock.advance(receivingMs)
  const stored = new Map(cluster.committed(topic).map(({ key, value }) => [String(key), value && String(value)]))
  const pending = [...stored.keys()].filter((key) => /^\/[md]\//.test(key) && stored.get(key) !== null).sort()
  return { received, stored, pending }
}

/** The client needs no closing, because its timers end with the clock. */
async function clusterWith(partitions: number, log: Log, now: number) {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock })
  const client = new CoordinationClient({ kafka: cluster, runtime: clock, logger })
  const requests = internalsOf(client).services.cluster
  cluster.createTopic(topic, { partitions, configs })
  for (const [partition, appendTime, key, value] of log) {
    const records = [{ key: utf8(key), value: value === null ? null : utf8(value), headers: [], timestamp: 0n }]
    cluster.setBrokerClock(1, Number(appendTime) - clock.wallNow())
    await clock.settle(appendPlain(requests, 'a vector', [{ topic, partition, records }], requests.deadline(1)))
  }
  cluster.setBrokerClock(1, now - clock.wallNow())
  return { clock, cluster, client }
}
