/** Clients that read on the cluster in memory, and their loops. */
import type { Leadership, ReadBatch } from '../../src/index.js'
import { withCause } from '../support/logger.js'
import { clock, type WatchedClient, watchedClient } from '../support/memory.js'

export const connect = (memberId = 'a'): WatchedClient => watchedClient({ memberId }, withCause)

export async function leader(memberId = 'a'): Promise<WatchedClient & { leadership: Leadership }> {
  const { client, warnings } = connect(memberId)
  const leadership = await clock.settle(client.acquire('copier'))
  return { client, warnings, leadership }
}

/** Runs a loop in the background. `ended` resolves with what it threw, if anything. */
export function follow<Batch extends Pick<ReadBatch, 'messages'>>(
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
export async function valuesOf<Batch extends Pick<ReadBatch, 'messages'>>(
  loop: AsyncIterable<Batch>,
  each?: (batch: Batch) => unknown,
): Promise<string[]> {
  const { values, ended } = follow(loop, each)
  const error = await clock.settle(ended)
  if (error !== undefined) throw error
  return values
}
