/** A cluster in memory on a clock moved by hand, with one client of it: what the tests of the model act on. */

import { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryClusterOptions } from '../../../src/testing/memory/cluster.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { ContractClient } from '../../system/conformance/client.js'
import { memoryTarget } from '../../system/conformance/targets.js'

export interface Model {
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  readonly client: ContractClient
}

export function modelOf(options: Omit<MemoryClusterOptions, 'runtime'> = {}, seed: number = 1): Model {
  const clock = new ManualClock({ seed })
  const cluster = new MemoryCluster({ runtime: clock, ...options })
  const facts = { brokers: options.brokers === 3 ? 3 : 1, transactionVersion: 2, kafka: undefined, ages: true } as const
  const client = new ContractClient(memoryTarget(facts, cluster, clock, (body) => clock.settle(body())))
  return { clock, cluster, client }
}
