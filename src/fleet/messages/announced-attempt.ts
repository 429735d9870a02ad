/** Runs an attempt that may end the process. The log says beforehand what a death during the attempt would prove. */
import { BlockWatch } from '../../base/block-watch.js'
import type { Runtime } from '../../base/runtime.js'
import type { PendingMessage } from '../durable/store/due-messages.js'
import type { AttemptLog } from './attempt-log.js'
import { aloneMsOf } from './attempt-rules.js'
import type { PartitionTerm } from './partition-write.js'
import type { Trial } from './search.js'

export interface AnnouncingContext extends Pick<PartitionTerm, 'membership'> {
  readonly runtime: Runtime
  readonly attempts: AttemptLog
}

/** `trial` is undefined if the messages are no suspects. */
export function attemptAnnounced<Result>(
  context: AnnouncingContext,
  batch: readonly PendingMessage[],
  trial: Trial | undefined,
  attempt: () => Promise<Result>,
): Promise<Result> {
  const { attempts: log } = context
  if (trial?.state === 'alone' && batch[0] !== undefined) return attemptAlone(context, batch[0], trial, attempt)
  const doubted = trial === undefined ? batch.filter((message) => log.mayHaveKilled(message)) : batch
  if (doubted.length === 0) return attempt()
  return log.announce(doubted, trial?.isSole === true ? 'sole suspect' : 'any').then(() => {
    trial?.share()
    return attempt()
  })
}

async function attemptAlone<Result>(
  { runtime, attempts: log, membership }: AnnouncingContext,
  message: PendingMessage,
  trial: Trial,
  attempt: () => Promise<Result>,
): Promise<Result> {
  await log.announce([message], trial.isBesideSlow ? 'slow calls' : 'none')
  const { leaseMs } = membership
  const loop = new BlockWatch(runtime, { leaseMs, checkEveryMs: leaseMs / 8, onBlock: () => log.trackBlocked() })
  loop.begin()
  let shared: Promise<void> | undefined
  const timer = runtime.setTimer(aloneMsOf(log.of(message)), () => {
    loop.stop()
    // Other messages go on only once a death would no longer count against this one.
    shared = log.announce([message], 'sole suspect').then(trial.share, () => undefined)
  })
  try {
    return await attempt()
  } finally {
    loop.stop()
    timer.cancel()
    await shared
  }
}
