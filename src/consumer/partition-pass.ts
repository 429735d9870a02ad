/** Reads one partition of a compacted topic from its start, so far that compaction hides no key. */
import { retriableError } from '../base/errors.js'
import type { Services } from '../services/services.js'
import { HoleChase } from './fetch/hole-chase.js'
import { type TimedRecord, timedRecord } from './fetch/taking.js'
import { Loop } from './loop.js'
import { readPlanOf } from './options.js'
import { plainOwner } from './owner.js'
import type { Subject } from './stalls.js'

export interface PassOptions {
  readonly topic: string
  readonly subject: Subject
  /** Ends the pass. The caller must abort this signal when the client closes. */
  readonly signal: AbortSignal
  /** The offset at which to begin, in place of the start. */
  readonly from?: bigint | undefined
  /** Gets each wait for Kafka, and may give it a deadline. */
  readonly limit?: (<T>(wait: Promise<T>) => Promise<T>) | undefined
  /** Gets the id of each broker that sends batches, before their records are yielded. */
  readonly onBatches?: ((broker: number) => void) | undefined
}

/**
 * Yields the committed records in their order. Each key that exists throughout the pass has a record among them that is
 * at least as new as the first `next`. It waits for transactions that are open then.
 *
 * @throws as `CoordinationClient.read`; `TRANSPORT` if the log was replaced.
 */
export async function* passOver(
  services: Services,
  partition: number,
  { topic, subject, signal, from, onBatches, limit = (wait) => wait }: PassOptions,
): AsyncGenerator<readonly TimedRecord[]> {
  const whole = readPlanOf('client.table', topic, { partitions: [partition] })
  const plan = from === undefined ? whole : { ...whole, startOf: () => ({ offset: from }) }
  const loop = new Loop(plainOwner(services, subject, signal), plan)
  loop.onBuffer = (buffer) => {
    buffer.onBatches = onBatches
    buffer.chase = new HoleChase(Number.POSITIVE_INFINITY)
  }
  loop.onJump = (text, { kind }) => {
    if (kind === 'replaced') loop.end(retriableError(`Topic '${topic}' cannot be read to its end: ${text}; try again`))
  }
  try {
    await limit(loop.open())
    for (
      let taken = await limit(loop.next(timedRecord));
      taken !== undefined;
      taken = await limit(loop.next(timedRecord))
    )
      yield taken.records
  } finally {
    loop.end()
  }
}
