/** A cluster in memory behind a network in which everything takes its time, for tests that count round trips. */
import type { ConnectableCluster } from '../../src/kafka/requests/connection.js'
import type { ManualClock } from '../../src/testing/clock.js'
import type { Network } from '../../src/testing/memory/channel.js'
import type { MemoryCluster } from '../../src/testing/memory/cluster.js'
import { MemoryConnection } from '../../src/testing/memory/connection.js'

/** What a client takes as its `kafka`. A dial takes a round trip too. Nothing arrives while `isSilent`. */
export function distantKafka(
  clock: ManualClock,
  cluster: MemoryCluster,
  roundTripMs: number | (() => number),
  isSilent: () => boolean = () => false,
): ConnectableCluster {
  const tripMs = typeof roundTripMs === 'number' ? () => roundTripMs : roundTripMs
  const network: Network = {
    carry: (passage) => void clock.setTimer(tripMs() / 2, () => isSilent() || passage.arrive()),
    dial: (_, connected) => void clock.setTimer(tripMs(), connected),
    enter: (event) => event(),
  }
  return { connectCluster: () => new MemoryConnection({ cluster, network, runtime: clock }) }
}
