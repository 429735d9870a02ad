/** Ends the process after a shutdown that a signal began, also if other handles would keep it alive. */
import { backgroundRuntime, nextLoopIteration } from '../base/runtime.js'
import { tolerateEndedWaits } from './ended-waits.js'

export interface SignalledShutdown {
  /** Resolves with whether the shutdown was clean. */
  run(): Promise<boolean>
  /** The number of requests that an exit would cut off now. */
  running(): number
  alert(message: string): void
  readonly reportEndedWait: (error: unknown) => void
  readonly timeoutMs: number
}

/** A terminal and `npm start` both deliver one Ctrl-C, so a signal that follows this soon is not a second one. */
const echoMs = 1_000
/** How long the process may live on after its shutdown before a warning names what keeps it alive. */
const warnAfterMs = 1_000
const interruptedExitCode = 130

/** A process with several clients has several shutdowns. It exits after the last, by the latest of their deadlines. */
const signalled = { unfinished: 0, endsAt: 0 }

/** Returns how to stop listening, which does nothing once a signal has come. */
export function exitOnSignals(signals: readonly NodeJS.Signals[], shutdown: SignalledShutdown): () => void {
  let firstAt: number | undefined
  const listener = (signal: NodeJS.Signals): void => {
    const now = backgroundRuntime.monotonicNow()
    if (firstAt === undefined) {
      firstAt = now
      void runAndExit(shutdown, now + shutdown.timeoutMs)
    } else if (signal === 'SIGINT' && now - firstAt >= echoMs) {
      shutdown.alert(`SIGINT during the shutdown; exiting at once. Requests cut off: ${shutdown.running()}`)
      void exit(interruptedExitCode)
    }
  }
  const distinct = new Set(signals)
  for (const signal of distinct) process.on(signal, listener)
  return () => {
    if (firstAt === undefined) for (const signal of distinct) process.off(signal, listener)
  }
}

async function runAndExit(shutdown: SignalledShutdown, endsAt: number): Promise<void> {
  if (signalled.endsAt === 0) tolerateEndedWaits(shutdown.reportEndedWait)
  signalled.unfinished += 1
  signalled.endsAt = Math.max(signalled.endsAt, endsAt)
  if (!(await shutdown.run())) process.exitCode ||= 1
  signalled.unfinished -= 1
  if (signalled.unfinished > 0) return
  // These timers keep nothing alive. A process without other handles exits before them, with its output flushed.
  const leftMs = signalled.endsAt - backgroundRuntime.monotonicNow()
  backgroundRuntime.setTimer(Math.min(warnAfterMs, leftMs), () => {
    const handles = [...new Set(process.getActiveResourcesInfo())].join(', ') || 'the runtime does not say why'
    shutdown.alert(
      `The shutdown has ended, but the process is still alive (${handles}). It exits ${shutdown.timeoutMs} ms after the signal at the latest; close your own resources in the option cleanup of gracefulShutdown`,
    )
  })
  backgroundRuntime.setTimer(leftMs, () => void exit(undefined))
}

async function exit(code: number | undefined): Promise<void> {
  // Node prints a warning of the process only after the current tick.
  await nextLoopIteration()
  process.exit(code ?? process.exitCode)
}
