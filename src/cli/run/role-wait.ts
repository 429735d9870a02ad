/**
 * Waits for a role on behalf of `run`, and prints why the wait is long or was in vain.
 *
 * A role is called taken only if the cluster names a holder. If the cluster does not respond, or lets nobody lead, the
 * message and the exit code say so: a scheduler must not take that for "another machine does the job".
 */
import { isCoordinationError } from '../../base/errors.js'
import { linkedSignal } from '../../base/linked-signal.js'
import { type Runtime, sleep } from '../../base/runtime.js'
import type { CoordinationClient, Leadership, RoleHealth } from '../../index.js'
import { CommandError, exitCodes } from '../exit-codes.js'
import { unprobedStatus } from '../unprobed-status.js'

export type WaitingClient = Pick<CoordinationClient, 'acquire' | 'tryAcquire' | 'health'>

export interface RoleWait {
  readonly role: string
  /** After this time the wait ends without the role; 0 does not wait for a holder; undefined waits without end. */
  readonly waitMs: number | undefined
  /** How long `whenFree` tries again while holders come and go. */
  readonly leaseMs: number
  /** The advice in the error when another member is in the way. The default names `--wait-ms`. */
  readonly remedy?: string
  /** Ends the wait with its reason. */
  readonly signal: AbortSignal
  /** Says a sentence to the user. */
  readonly printMessage: (sentence: string) => void
}

/** Why this member does not lead. */
type WaitReason =
  | { readonly kind: 'held'; readonly holder: string }
  /** Nobody holds the role. `problem`: what went wrong when this member tried to take it. */
  | { readonly kind: 'free'; readonly problem: string | undefined }
  /** The cluster did not say who holds the role. */
  | { readonly kind: 'unknown'; readonly problem: string }

/** After this time the reason for the wait is printed. */
const explainAfterMs = 5_000
const pollIntervalMs = 5_000
const describeTimeoutMs = 3_000
/** The long poll of an idle partition returns every 5 s, and a response may take as long again. */
const longestSilenceMs = 11_000
const hopelessSilenceMs = 6_000
/** An attempt to lead that gets no response fails after the longer of a lease and 5 s, and is then repeated. */
const recentProblemMs = 40_000
const tryAgainMs = 250

/**
 * @throws the reason of `signal`; a `CommandError` with 4 if another member holds the role, with 6 if that is not
 *   known.
 */
export async function waitForRole(runtime: Runtime, client: WaitingClient, wait: RoleWait): Promise<Leadership> {
  const { role, waitMs } = wait
  if (waitMs === 0) return await whenFree(runtime, client, wait, () => client.tryAcquire(role, { signal: wait.signal }))
  const over = new AbortController()
  const timeUp = new AbortController()
  const { signal, unlink } = linkedSignal([wait.signal, timeUp.signal])
  const timer = waitMs ? runtime.setTimer(waitMs, () => timeUp.abort()) : undefined
  void explainDelay(runtime, client, wait, over.signal)
  try {
    return await client.acquire(role, { signal })
  } catch (error) {
    if (wait.signal.aborted || !timeUp.signal.aborted) throw error
    throw refusalOf(wait, await obstacleOf(client, role, wait.signal))
  } finally {
    over.abort()
    timer?.cancel()
    unlink()
  }
}

/**
 * Calls `take`, which gives undefined if another member leads the role. Repeats it if that member is gone before the
 * cluster can name it. Throws as `waitForRole`.
 */
export async function whenFree<T>(
  runtime: Runtime,
  client: WaitingClient,
  wait: RoleWait,
  take: () => Promise<T | undefined>,
): Promise<T> {
  const { role, leaseMs, signal } = wait
  const lastTryAt = runtime.monotonicNow() + leaseMs
  const over = new AbortController()
  void explainDelay(runtime, client, wait, over.signal)
  try {
    for (;;) {
      const taken = await take()
      if (taken !== undefined) return taken
      const obstacle = await obstacleOf(client, role, signal)
      if (obstacle.kind !== 'free' || runtime.monotonicNow() >= lastTryAt) throw refusalOf(wait, obstacle)
      await sleep(runtime, tryAgainMs, signal)
    }
  } finally {
    over.abort()
  }
}

/** Prints what keeps everybody from the role, and when that is over. Ends with `signal`. */
async function explainDelay(
  runtime: Runtime,
  client: WaitingClient,
  { role, printMessage }: RoleWait,
  signal: AbortSignal,
): Promise<void> {
  const waiting = `Still waiting for the role ${JSON.stringify(role)}`
  let hasReportedProblem = false
  let describedAt: number | undefined
  try {
    await sleep(runtime, explainAfterMs, signal)
    for (;;) {
      const now = runtime.monotonicNow()
      if (hasReportedProblem || describedAt === undefined || isTroubled(client, role, now - describedAt)) {
        describedAt = now
        const obstacle = await obstacleOf(client, role, signal)
        const problem = obstacle.kind === 'held' ? undefined : obstacle.problem
        if (problem !== undefined && !hasReportedProblem)
          printMessage(`${waiting}: ${problem}. Run mandate doctor to check the cluster`)
        if (problem === undefined && hasReportedProblem) printMessage(`The cluster is reachable again. ${waiting}`)
        hasReportedProblem = problem !== undefined
      }
      await sleep(runtime, pollIntervalMs, signal)
    }
  } catch {
    // The error ends the wait for the role too, which reports it.
  }
}

/** Whether the client has met a problem since the last check, by what it knows without a request. */
function isTroubled(client: Pick<WaitingClient, 'health'>, role: string, sinceCheckMs: number): boolean {
  const { heardMsAgo = 0, lastError } = healthOf(client, role)
  return heardMsAgo > longestSilenceMs || (lastError !== undefined && lastError.msAgo < sinceCheckMs)
}

async function obstacleOf(client: WaitingClient, role: string, signal: AbortSignal): Promise<WaitReason> {
  try {
    const { state, holder } = await unprobedStatus(client, role, { timeoutMs: describeTimeoutMs, signal })
    if (state === 'held' || state === 'unproven') return { kind: 'held', holder: holder ?? 'another member' }
    if (state === 'unreadable') return { kind: 'held', holder: 'a member whose lease cannot be read' }
  } catch (error) {
    if (!isCoordinationError(error, 'TRANSPORT')) throw error
    return { kind: 'unknown', problem: error.message }
  }
  const { lastError } = healthOf(client, role)
  const isRecent = lastError !== undefined && lastError.msAgo < recentProblemMs
  return { kind: 'free', problem: isRecent ? lastError.message : undefined }
}

/**
 * Whether the role's partition seems unreachable. Then it is no use to wait long for the registration to be removed.
 */
export function isSilent(client: Pick<WaitingClient, 'health'>, role: string): boolean {
  return (healthOf(client, role).heardMsAgo ?? 0) > hopelessSilenceMs
}

function healthOf(client: Pick<WaitingClient, 'health'>, role: string): Partial<RoleHealth> {
  return client.health().roles.find((one) => one.role === role) ?? {}
}

function refusalOf({ role, waitMs, remedy = 'raise --wait-ms' }: RoleWait, obstacle: WaitReason): CommandError {
  const name = `role ${JSON.stringify(role)}`
  switch (obstacle.kind) {
    case 'held': {
      const refusal = waitMs === 0 ? 'is not free' : 'was not free in time'
      const message = `The ${name} ${refusal}: ${obstacle.holder} holds it; try again later, or ${remedy}`
      return new CommandError(exitCodes.timedOut, message)
    }
    case 'free': {
      const problem = obstacle.problem ?? `it was still waiting for its turn; ${remedy}`
      const message = `Nobody holds the ${name}, but this member could not take it in time: ${problem}`
      return new CommandError(exitCodes.unreachable, message)
    }
    case 'unknown':
      return new CommandError(exitCodes.unreachable, `Cannot tell whether the ${name} is free: ${obstacle.problem}`)
  }
}
