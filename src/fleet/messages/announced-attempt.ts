/** Runs an attempt that may end the process. The log says beforehand what a death during the attempt would prove. */
import type { Runtime, Timer } from '../../base/runtime.js'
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
  const loop = watchEventLoop(runtime, membership.leaseMs / 2, () => log.noteBlocked())
  let shared: Promise<void> | undefined
  const timer = runtime.setTimer(aloneMsOf(log.of(message)), () => {
    loop.cancel()
    // Other messages go on only once a death would no longer count against this one.
    shared = log.announce([message], 'sole suspect').then(trial.share, () => undefined)
  })
  try {
    return await attempt()
  } finally {
    loop.cancel()
    timer.cancel()
    await shared
  }
}

/** Calls `blocked` if the event loop stands still for `limitMs` before the watch is cancelled. */
function watchEventLoop(runtime: Runtime, limitMs: number, blocked: () => void): Timer {
  let seenAt = 0
  let timer: Timer | undefined
  const cancel = (): void => {
    if (timer !== undefined && runtime.monotonicNow() - seenAt >= limitMs) blocked()
    timer?.cancel()
    timer = undefined
  }
  const look = (): void => {
    cancel()
    seenAt = runtime.monotonicNow()
    timer = runtime.setTimer(limitMs / 4, look)
  }
  look()
  return { cancel }
}
