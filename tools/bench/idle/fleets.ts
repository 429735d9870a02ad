/** The stored fleets of the `idle-*` measures. Each is written once in a run, and the measures use it one after another. */
import { makeTopics } from '../../../test/support/topics.js'
import { type DurableStage, defaultStage, shrunkAccounts } from '../durable/accounts.js'
import { fill, type Stored } from '../durable/stored.js'
import type { Bench } from '../measure.js'
import { oncePerRun } from '../once-per-run.js'
import { freshName } from '../place.js'

export interface IdleFleet {
  /** Names its rows. Fleets of different names have different topics. */
  readonly name: string
  readonly accounts: number
  /** What differs from the default options. */
  readonly options: Pick<Partial<DurableStage>, 'placement' | 'partitions' | 'cacheBytes'>
}

export const million = 1_000_000

export const byEntity: IdleFleet = { name: 'mandate, by entity', accounts: million, options: {} }

export const byPartition: IdleFleet = {
  name: 'mandate, by partition, defaults',
  accounts: million,
  options: { placement: 'partition' },
}

export const withoutCache: IdleFleet = {
  name: 'mandate, by partition, cacheBytes: 0',
  accounts: million,
  options: { placement: 'partition', cacheBytes: 0 },
}

export const withLargeCache: IdleFleet = {
  name: 'mandate, by partition, cacheBytes: 512 MiB',
  accounts: million,
  options: { placement: 'partition', cacheBytes: 512 * 1024 * 1024 },
}

/** By partition comes first, because `--subject` cannot leave out the first row. */
export const bothWays: readonly IdleFleet[] = [byPartition, byEntity]

/** Earlier measures may have raised its balances. The caller must be its only user until all its members have left. */
export async function storedFleet(bench: Bench, { name, accounts, options }: IdleFleet): Promise<Stored> {
  const stored = await oncePerRun(bench, name, async () => {
    const stage = { ...(await defaultStage(bench, options.placement)), ...options }
    // A tail only lengthens the first read, which no measure of a larger fleet times.
    return await fill({ stage, accounts: shrunkAccounts(bench, accounts) }, accounts === million)
  })
  // With `--against` both builds read the same topic.
  return { ...stored, stage: { ...stored.stage, library: bench.library } }
}

/** The stage with an empty topic for the notices, so that they can be counted. */
export async function withNewNotices(stage: DurableStage): Promise<DurableStage> {
  const topic = freshName()
  await makeTopics(stage.brokers, [{ topic }])
  return { ...stage, topic }
}
