/**
 * The harness for clients on a cluster in memory, with a clock that the test moves.
 *
 * `clock` and `cluster` are those of the running test, so tests that use them cannot be concurrent. Clients need no
 * closing, because their timers end with the clock.
 */
import { beforeEach } from 'vitest'
import { type Runtime, sleep } from '../../src/base/runtime.js'
import { type ClientOptions, CoordinationClient, type GuardedRecord } from '../../src/index.js'
import { type CommittedRecord, ManualClock, MemoryCluster, type MemoryClusterOptions } from '../../src/testing/index.js'
import { type LineText, warningsTo } from './logger.js'

export let clock: ManualClock
export let cluster: MemoryCluster

export interface ClusterSetup extends Omit<MemoryClusterOptions, 'runtime'> {
  /** The seed of the clock's random numbers. */
  readonly seed?: number
  /** Topics to create, with one partition each. */
  readonly topics?: readonly string[]
  /** Makes the brokers' runtime, if it is not the clock itself. */
  readonly runtimeOf?: (clock: ManualClock) => Runtime
}

/** Markers and replication take time, so readers see a commit later than its writer does. */
export const withDelays: ClusterSetup = { timings: { markerMs: 3, replicationMs: 1 } }

/** Also has the topic of `record`, `values` and `written`. */
export const withOrders: ClusterSetup = { ...withDelays, topics: ['orders'] }

/** Replaces `clock` and `cluster`. */
export function freshCluster({ seed, topics = [], runtimeOf, ...options }: ClusterSetup = {}): void {
  clock = new ManualClock({ seed })
  cluster = new MemoryCluster({ runtime: runtimeOf?.(clock) ?? clock, ...options })
  for (const topic of topics) cluster.createTopic(topic)
}

/**
 * Gives each test of a file or a block a fresh clock and cluster. It is a call because quick tests share their modules:
 * a hook that is set on import would serve only the first file.
 */
export function useCluster(setup?: ClusterSetup): void {
  beforeEach(() => freshCluster(setup))
}

export function newClient(options: Partial<ClientOptions> = {}): CoordinationClient {
  return new CoordinationClient({ kafka: cluster, runtime: clock, ...options })
}

export interface WatchedClient {
  readonly client: CoordinationClient
  readonly warnings: string[]
}

/** A client whose warnings are recorded. */
export function watchedClient(options: Partial<ClientOptions> = {}, textOf?: LineText): WatchedClient {
  const warnings: string[] = []
  return { client: newClient({ logger: warningsTo(warnings, textOf), ...options }), warnings }
}

/** Resolves when something else has moved the clock by `ms`. */
export const pause = (ms: number): Promise<void> => sleep(clock, ms)

export const until = (isMet: () => boolean, withinMs = 5_000): Promise<void> => clock.advanceUntil(isMet, withinMs)

/** How long the task takes, in ms of the clock. */
export async function durationOf(task: Promise<unknown>): Promise<number> {
  const startedAt = clock.monotonicNow()
  await clock.settle(task)
  return clock.monotonicNow() - startedAt
}

/** What the promise rejects with. */
export const failure = (promise: Promise<unknown>): Promise<unknown> =>
  clock.settle(
    promise.then(
      () => undefined,
      (error: unknown) => error,
    ),
  )

export const record = (value: string): GuardedRecord => ({ topic: 'orders', messages: [{ value }] })

/** The values that committed readers see now. */
export const values = (topic = 'orders'): readonly string[] =>
  cluster.committed(topic).map(({ value }) => String(value))

/** The records that committed readers see once the markers have arrived. */
export async function written(topic = 'orders'): Promise<readonly CommittedRecord[]> {
  await clock.advance(50)
  return cluster.committed(topic)
}
