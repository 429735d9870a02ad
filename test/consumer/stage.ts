/** Readers on the cluster in memory of the fleet's stage, with the topics `in` and `out`. */
import { CoordinationClient, type Leadership, type ReadBatch } from '../../src/index.js'
import { clock, cluster } from '../fleet/memory-stage.js'
import { warningsTo } from '../fleet/shards/stage.js'

interface Reader {
  readonly client: CoordinationClient
  readonly warnings: string[]
}

export function connect(memberId = 'a'): Reader {
  const warnings: string[] = []
  const client = new CoordinationClient({ kafka: cluster, runtime: clock, memberId, logger: warningsTo(warnings) })
  return { client, warnings }
}

export async function leader(memberId = 'a'): Promise<Reader & { leadership: Leadership }> {
  const { client, warnings } = connect(memberId)
  const leadership = await clock.settle(client.acquire('copier'))
  return { client, warnings, leadership }
}

/** Runs a loop in the background. `ended` resolves with what it threw, if anything. */
export function follow<Batch extends ReadBatch>(
  loop: AsyncIterable<Batch>,
  each?: (batch: Batch) => unknown,
): { values: string[]; ended: Promise<unknown> } {
  const values: string[] = []
  const run = async () => {
    for await (const batch of loop) {
      values.push(...batch.messages.map(({ value }) => String(value)))
      await each?.(batch)
    }
  }
  return { values, ended: run().catch((error: unknown) => error) }
}

/** The values of a loop that ends by itself. */
export async function valuesOf<Batch extends ReadBatch>(
  loop: AsyncIterable<Batch>,
  each?: (batch: Batch) => unknown,
): Promise<string[]> {
  const { values, ended } = follow(loop, each)
  const error = await clock.settle(ended)
  if (error !== undefined) throw error
  return values
}
