/** Clients, topics and roles for the tests in which a broker fails. */
import { afterAll } from 'vitest'
import type { ClientOptions } from '../../../src/index.js'
import { type CoordinationClient, parseRole, rolePartition } from '../../../src/index.js'
import type { KafkaCluster, KafkaNode } from '../../../tools/brokers/cluster.js'
import { freshName } from '../../support/kafka-suites.js'
import { useLiveClients } from '../../support/live.js'
import {
  coordinatorPartition,
  electPreferred,
  leadersOf,
  placedTopic,
  transactionState,
} from '../../support/placement.js'

/**
 * Brokers that are taken for dead sooner than by default, so that a crash takes seconds here. A coordinator waits for a broker that
 * neither responds nor closes as long as `request.timeout.ms` (30 s by default) before it sends a transaction's markers to the next.
 */
export const overrides = {
  'request.timeout.ms': '4000',
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '500',
  'controller.quorum.election.timeout.ms': '500',
  'controller.quorum.fetch.timeout.ms': '1500',
}
/** Longer than any of these outages, also on a machine that takes a minute to start a broker. */
export const lease = { leaseMs: 120_000, renewIntervalMs: 500, staggerMs: 1_000 }
export const partitions = 6

/** Three replicas, the given broker first. */
export function ledBy(id: number): number[] {
  return [id, (id % 3) + 1, ((id + 1) % 3) + 1]
}

/** Clients that end with the suite. */
export function clientsOf(
  cluster: () => KafkaCluster,
): (topic: string, memberId: string, options?: Partial<ClientOptions>) => CoordinationClient {
  const newClient = useLiveClients(cluster, afterAll)
  return (topic: string, memberId: string, options: Partial<ClientOptions> = {}): CoordinationClient =>
    newClient({ memberId, topic, ...lease, ...options })
}

export async function coordinationTopic({ bootstrap, nodes }: KafkaCluster): Promise<string> {
  const topic = freshName('coordination')
  const replicas = Array.from({ length: partitions }, (_, partition) =>
    nodes.length === 1 ? [1] : ledBy((partition % 3) + 1),
  )
  await placedTopic(bootstrap, topic, replicas, { 'cleanup.policy': 'compact' })
  return topic
}

export type OfBroker = (id: number) => boolean

/** A role whose lease partition is led, and which is coordinated, by a broker for which that holds. */
export async function roleWhere(
  cluster: KafkaCluster,
  topic: string,
  isLed: OfBroker,
  isRun: OfBroker,
): Promise<string> {
  const leaders = await leadersOf(cluster.bootstrap, topic)
  const coordinators = await leadersOf(cluster.bootstrap, transactionState)
  for (let attempt = 0; attempt < 10_000; attempt++) {
    const role = freshName('role')
    const leader = leaders[rolePartition(parseRole(role), partitions)] ?? -1
    const coordinator = coordinators[coordinatorPartition(role)] ?? -1
    if (isLed(leader) && isRun(coordinator)) return role
  }
  throw new Error(`no such role with leaders ${leaders} and coordinators ${coordinators}`)
}

/** The broker that coordinates the most roles, so that one of each kind exists. */
export async function busiestNode({ bootstrap, nodes }: KafkaCluster): Promise<KafkaNode> {
  await electPreferred(bootstrap[0] ?? '', transactionState, [0, 1, 2, 3])
  const coordinators = await leadersOf(bootstrap, transactionState)
  const count = ({ id }: KafkaNode): number => coordinators.filter((leader) => leader === id).length
  const [busiest] = nodes.toSorted((a, b) => count(b) - count(a))
  if (busiest === undefined) throw new Error('no broker')
  return busiest
}
