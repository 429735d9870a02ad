/**
 * Decides when the command of `run` must end because its lease may expire.
 *
 * The command gets SIGTERM so early that it has its whole grace before another member may lead. `run` sends the
 * signals.
 */
import { linkedSignal } from '../../base/linked-signal.js'
import { type Runtime, sleep, waitAtMost } from '../../base/runtime.js'
import { thrownText } from '../../base/thrown.js'
import type { Leadership } from '../../index.js'

/** The command must get SIGTERM now, and SIGKILL at `killAt`. */
export interface CommandStop {
  /** Why the term ended; undefined if it has not ended yet and its lease could not be renewed in time. */
  readonly error: Error | undefined
  /** Monotonic instant. */
  readonly killAt: number
}

export type GuardedTerm = Pick<Leadership, 'signal' | 'remainingMs' | 'renew'>

export interface GuardPolicy {
  /** How long the command has between SIGTERM and SIGKILL. It has less if the lease expires earlier. */
  readonly graceMs: number
  /**
   * How long before the end of the lease the command is killed at the latest: a killed process takes a moment to be
   * gone.
   */
  readonly marginMs: number
}

/** The longest pause between two checks of the lease: while the machine sleeps, it expires without any event. */
const checkIntervalMs = 1_000
/** How long a renewal may take after the lease expired. A deposed term needs up to a second to learn why it ended. */
const renewWithinMs = 1_500

/** Resolves when the command must end, or with undefined once `stop` aborts. */
export async function untilEnding(
  runtime: Runtime,
  term: GuardedTerm,
  { graceMs, marginMs }: GuardPolicy,
  stop: AbortSignal,
): Promise<CommandStop | undefined> {
  let deadline = runtime.monotonicNow()
  for (;;) {
    if (stop.aborted) return undefined
    const now = runtime.monotonicNow()
    const remainingMs = term.remainingMs()
    if (remainingMs > 0) deadline = now + remainingMs
    const killAt = Math.max(now, Math.min(now + graceMs, deadline - marginMs))
    if (term.signal.aborted) return { error: errorOf(term.signal), killAt }
    const untilTermMs = deadline - marginMs - graceMs - now
    if (untilTermMs <= 0) return { error: undefined, killAt }
    // The machine slept, its clock was set, or the token was refused. Only the broker can say whether this process
    // still leads.
    if (remainingMs === 0) {
      await tryRenewal(runtime, term)
      if (term.signal.aborted) continue
      if (term.remainingMs() === 0) return { error: undefined, killAt: runtime.monotonicNow() }
    }
    await pause(runtime, Math.min(untilTermMs, checkIntervalMs), [term.signal, stop])
  }
}

async function tryRenewal(runtime: Runtime, term: GuardedTerm): Promise<void> {
  const renewal = term.renew().catch(() => undefined)
  await waitAtMost(runtime, renewWithinMs, renewal)
}

async function pause(runtime: Runtime, delayMs: number, signals: readonly AbortSignal[]): Promise<void> {
  const { signal, unlink } = linkedSignal(signals)
  await sleep(runtime, delayMs, signal).catch(() => undefined)
  unlink()
}

function errorOf({ reason }: AbortSignal): Error {
  return reason instanceof Error ? reason : new Error(thrownText(reason))
}
