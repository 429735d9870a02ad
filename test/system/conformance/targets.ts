/**
 * The clusters that the contract holds on: the one in memory, by the seam and behind TCP, and real ones.
 *
 * It says how each is started, moved and ended, and which of them a form of the suite has; the cases are not its matter.
 */
import type { Runtime } from '../../../src/base/runtime.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import type { Node } from '../../../src/kafka/requests/api-table.js'
import type { ClusterConnection } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { ServedRequest } from '../../../src/testing/memory/served.js'
import type { ClusterTimings } from '../../../src/testing/memory/timings.js'
import type { KafkaCluster, KafkaKind } from '../../../tools/brokers/cluster.js'
import { chosenKafkaVersion } from '../../../tools/brokers/versions.js'
import { isLongForm } from '../../support/form.js'
import { kafkaAt } from '../../support/kafkajs.js'
import {
  coordinatorPartition,
  electPreferred,
  leadersOf,
  reorderReplicas,
  transactionState,
} from '../../support/placement.js'
import { startReservedBroker } from '../../support/reserved-broker.js'
import { ContractClient } from './client.js'
import { SocketClient } from './socket-client.js'
import type { OtherApi, OtherClient, Target, TargetFacts } from './target.js'

export interface ModelKind {
  readonly name: string
  readonly facts: TargetFacts
  start(): Promise<Target>
}

export interface BrokersKind {
  readonly name: string
  readonly facts: TargetFacts
  readonly kind: KafkaKind
}

/** Often, so that a transaction past its timeout is over within the second. */
const timeoutScanMs = (): number => 100

/** Every step of a broker takes a while, so that what shows between two steps shows. */
const slowTimings: ClusterTimings = {
  stateWriteMs: () => 2,
  markerMs: () => 3,
  completeMs: () => 5,
  replicationMs: () => 2,
  loadMs: () => 20,
  sessionTimeoutMs: () => 9_000,
  timeoutScanMs,
}

const modelShapes: readonly TargetFacts[] = ([1, 3] as const).flatMap((brokers) =>
  ([2, 0] as const).map((transactionVersion) => ({ brokers, transactionVersion, kafka: undefined, ages: true })),
)

/** The cluster in memory, by the seam, on a clock moved by hand: once with steps that take no time, and once with slow ones. */
export const memoryKinds: readonly ModelKind[] = modelShapes.flatMap((facts) =>
  Object.entries({ 'at once': { timeoutScanMs }, slow: slowTimings }).map(([speed, timings]) => ({
    name: `memory, ${speed}, ${shapeName(facts)}`,
    facts,
    start: () => {
      const clock = new ManualClock()
      const { brokers, transactionVersion } = facts
      const cluster = new MemoryCluster({ runtime: clock, brokers, transactionVersion, timings })
      return Promise.resolve(memoryTarget(facts, cluster, clock, (body) => clock.settle(body())))
    },
  })),
)

/** The cluster in memory behind TCP. */
export const devBrokerKinds: readonly ModelKind[] = modelShapes.map((facts) => ({
  name: `dev broker, ${shapeName(facts)}`,
  facts,
  start: async () => {
    const { brokers, transactionVersion } = facts
    const cluster = new MemoryCluster({ brokers, transactionVersion, timings: { timeoutScanMs } })
    const devBroker = await startReservedBroker({ cluster })
    const sockets = socketParts(devBroker.bootstrap)
    return {
      facts,
      runtime: systemRuntime,
      ...sockets,
      run: (body) => body(),
      ...modelMoves(cluster),
      close: async () => {
        sockets.close()
        await devBroker.close()
      },
    }
  },
}))

const oldest = '4.0.0'
const newest = '4.4.0'

/** Real brokers of the default version, and in the long form of the versions at the ends. */
export const kafkaKinds: readonly BrokersKind[] = [undefined, ...(isLongForm ? ['3.9.1', oldest, newest] : [])].flatMap(
  kafkaShapes,
)

function kafkaShapes(kafkaVersion: string | undefined): readonly BrokersKind[] {
  const version = kafkaVersion ?? chosenKafkaVersion
  const kafka = Number.parseFloat(version)
  const transactionVersions: readonly (0 | 2)[] = kafka >= 4 ? [2, 0] : [0]
  const shapes = ([1, 3] as const).flatMap((brokers) =>
    transactionVersions.map((transactionVersion) => ({ brokers, transactionVersion })),
  )
  return shapes
    .filter(
      ({ brokers, transactionVersion }) => isLongForm || brokers === 1 || transactionVersion === transactionVersions[0],
    )
    .map(({ brokers, transactionVersion }) => {
      const facts = { brokers, transactionVersion, kafka, ages: isLongForm && brokers === 1 }
      return {
        name: `Kafka ${version}, ${shapeName(facts)}`,
        facts,
        kind: { nodes: brokers, transactionVersion, ...versionOf(kafkaVersion) },
      }
    })
}

/** A target on a cluster that runs already. */
export function kafkaTarget(facts: TargetFacts, { bootstrap, nodes }: KafkaCluster): Target {
  const [seed = ''] = bootstrap
  const sockets = socketParts(bootstrap)
  const target: Target = {
    facts,
    runtime: systemRuntime,
    ...sockets,
    run: (body) => body(),
    moveLeader: async (topic, partition, to) => {
      const others = [1, 2, 3].filter((id) => id !== to)
      await reorderReplicas(bootstrap, topic, 1, () => [to, ...others], partition)
      await client.until(
        async () => {
          await electPreferred(seed, topic, [partition])
          return (await leadersOf(bootstrap, topic))[partition]
        },
        (leader) => leader === to,
        `broker ${to} to lead '${topic}'`,
      )
    },
    moveCoordinator: (id, to) => target.moveLeader(transactionState, coordinatorPartition(id), to),
    stopBroker: (nodeId) => nodeOf(nodes, nodeId).stop(),
    startBroker: (nodeId) => nodeOf(nodes, nodeId).start(),
    age: async (transactionalId, producerEpoch) => {
      let reached = (await client.describe(transactionalId)).producerEpoch
      while (reached < producerEpoch) reached = (await client.bumped(transactionalId)).producerEpoch
    },
    close: () => {
      sockets.close()
      return Promise.resolve()
    },
  }
  const client = new ContractClient(target)
  return target
}

/** A target on a cluster in memory that its caller holds: `run` moves its time, where it stands still. */
export function memoryTarget(facts: TargetFacts, cluster: MemoryCluster, runtime: Runtime, run: Target['run']): Target {
  const connection = cluster.connectCluster(runtime)
  const other: OtherClient = {
    ask: async <A extends OtherApi>({ id }: Node, request: ServedRequest<A>, version: number) => {
      const outcome = await cluster.serve<A>(id, request, { version, clientId: 'other' })
      if (outcome.kind !== 'response') throw new Error(`${request.api} ${version} had no response: ${outcome.kind}`)
      return outcome.response
    },
    close: () => {},
  }
  return {
    facts,
    runtime,
    connection,
    connect: () => cluster.connectCluster(runtime),
    other,
    another: other,
    run,
    ...modelMoves(cluster),
    close: () => {
      connection.close()
      return Promise.resolve()
    },
  }
}

function modelMoves(
  cluster: MemoryCluster,
): Pick<Target, 'moveLeader' | 'moveCoordinator' | 'stopBroker' | 'startBroker' | 'age'> {
  return {
    stopBroker: (nodeId) => Promise.resolve(cluster.stopBroker(nodeId)),
    startBroker: (nodeId) => Promise.resolve(cluster.startBroker(nodeId)),
    moveLeader: (topic, partition, to) => Promise.resolve(cluster.moveLeader(topic, partition, to)),
    moveCoordinator: (id, to) => Promise.resolve(cluster.moveCoordinator(id, to)),
    age: (transactionalId, producerEpoch) =>
      Promise.resolve(cluster.ageTransactionalId(transactionalId, producerEpoch)),
  }
}

function socketParts(
  bootstrap: readonly string[],
): Pick<Target, 'connection' | 'connect' | 'other' | 'another'> & { close(): void } {
  const kafka = kafkaAt(bootstrap, { clientId: 'conformance' })
  const connect = (): ClusterConnection => openKafkaConnection({ kafka, runtime: systemRuntime })
  const connection = connect()
  const [other, another] = [new SocketClient(), new SocketClient()]
  const close = (): void => {
    connection.close()
    other.close()
    another.close()
  }
  return { connection, connect, other, another, close }
}

function nodeOf(nodes: KafkaCluster['nodes'], nodeId: number): KafkaCluster['nodes'][number] {
  const found = nodes.find(({ id }) => id === nodeId)
  if (found === undefined) throw new Error(`The cluster has no broker ${nodeId}`)
  return found
}

function shapeName({ brokers, transactionVersion }: TargetFacts): string {
  return `${brokers === 1 ? 'one broker' : 'three brokers'}, transaction.version ${transactionVersion}`
}

function versionOf(kafkaVersion: string | undefined): { kafkaVersion?: string } {
  return kafkaVersion === undefined ? {} : { kafkaVersion }
}
