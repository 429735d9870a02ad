/** The routine events. Before each, broker 1 leads and coordinates everything, and is the client's seed. */
import { code } from '../../../src/testing/memory/codes.js'
import { clock, cluster } from '../../support/memory.js'

export const brokers: readonly number[] = [1, 2, 3]

/** What an event can do, besides what `cluster` offers. */
export interface Scene {
  /** Half a request timeout. The cluster must be healthy after this time. */
  readonly settlesMs: number
  /** A coordinator that takes over during `change` loads its state until the cluster has settled. */
  withLoading(change: () => void): void
  moveLeadersTo(nodeId: number): void
  /** The client learns of each closed connection only from its next request there. */
  closeConnections(): void
}

export interface RoutineEvent {
  readonly name: string
  /** Whether a client without caches or connections notices the event, as a subcommand does. */
  readonly reachesNewClients: boolean
  happen(scene: Scene): void
}

const toCoordinators = /^(InitProducerId|DescribeTransactions|Add\w+ToTxn|EndTxn|TxnOffsetCommit|Offset(Fetch|Commit))$/

function refuseFor(ms: number, apis: RegExp, errorCode: number): void {
  const rule = cluster.rule(
    { when: ({ request }) => apis.test(request.api), times: Number.MAX_SAFE_INTEGER },
    { do: 'answer', errorCode },
  )
  clock.setTimer(ms, () => rule.remove())
}

/** The last broker to stop is the last in sync, so broker 1 leads again. */
function stopAll(): void {
  for (const nodeId of brokers.toReversed()) cluster.stopBroker(nodeId)
}

function startAll(): void {
  for (const nodeId of brokers) cluster.startBroker(nodeId)
}

export const routineEvents: readonly RoutineEvent[] = [
  {
    name: 'the brokers have just started',
    reachesNewClients: true,
    happen({ settlesMs, withLoading }) {
      stopAll()
      withLoading(startAll)
      // A new broker names no coordinator, then names one that does not know of its task yet, and then loads.
      refuseFor(settlesMs / 3, /^FindCoordinator/, code.coordinatorNotAvailable)
      refuseFor((2 * settlesMs) / 3, toCoordinators, code.notCoordinator)
      refuseFor(settlesMs / 3, /^(Produce|Fetch|ListOffsets)$/, code.notLeaderOrFollower)
    },
  },
  {
    name: 'the brokers are about to listen',
    reachesNewClients: true,
    happen({ settlesMs }) {
      stopAll()
      clock.setTimer(settlesMs, startAll)
    },
  },
  {
    name: 'a rolling restart',
    reachesNewClients: false,
    happen: ({ withLoading }) =>
      withLoading(() => {
        for (const nodeId of brokers.toReversed()) {
          cluster.stopBroker(nodeId)
          cluster.startBroker(nodeId)
        }
      }),
  },
  { name: 'a broker was removed', reachesNewClients: true, happen: () => cluster.stopBroker(1) },
  {
    name: 'coordinators and leaders have moved',
    reachesNewClients: false,
    happen: ({ moveLeadersTo }) => moveLeadersTo(2),
  },
  {
    name: 'idle connections were closed',
    reachesNewClients: false,
    happen: ({ closeConnections }) => closeConnections(),
  },
]
