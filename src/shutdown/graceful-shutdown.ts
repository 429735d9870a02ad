/** `gracefulShutdown`: the steps that stop a service, their order, and the share of the time that each gets. */
import { type CoordinationError, isCoordinationError } from '../base/errors.js'
import { type Runtime, sleep, waitAtMost } from '../base/runtime.js'
import { type ClientInternals, internalsOf } from '../client/internals.js'
import { checkOptions, type ShutdownOptions, type ShutdownResult } from './options.js'
import { exitOnSignals } from './process-exit.js'
import { ServerDrain } from './server-drain.js'

/** With a `preStop` hook of 5 s, this fits into the 30 s that Kubernetes grants by default. */
const defaultTimeoutMs = 20_000
/** The part of the timeout by which each step ends. A step that ends early leaves its time to the next. */
const shares = { leave: 0.5, drain: 0.8, close: 0.9 }

const unwindMs = 100

/**
 * The drains that have begun, by client. The requests of one call's server need the client that another call closes.
 */
const drainsOf = new WeakMap<ClientInternals, Promise<number>[]>()

/**
 * Stops a service at SIGTERM or SIGINT, within `timeoutMs`. Call it at start-up, before `join`. The shutdown leaves all
 * fleets of the client, lets the server's running requests finish, closes the client, and runs `cleanup`. The process
 * then exits, with the code 1 if the shutdown was not clean.
 *
 * Returns a function that runs the same shutdown, but does not end the process. It never rejects, and a second call
 * returns the promise of the first.
 *
 * @example
 * ```ts
 * import { createServer } from 'node:http'
 * import { CoordinationClient, gracefulShutdown } from 'mandate'
 *
 * const client = new CoordinationClient({ kafka: { brokers: 'localhost:9092' } })
 * const server = createServer((_request, response) => response.end('hello')).listen(3000)
 * gracefulShutdown({ client, server })
 * ```
 *
 * @throws `CONFIG` for a bad option.
 */
export function gracefulShutdown(options: ShutdownOptions): () => Promise<ShutdownResult> {
  checkOptions(options)
  const { server = [], timeoutMs = defaultTimeoutMs, signals = ['SIGTERM', 'SIGINT'], cleanup } = options
  const client = internalsOf(options.client)
  const { runtime, diagnostics } = client.services
  const servers = [server].flat()
  const alert = (message: string): void => diagnostics.alert({}, message)
  const drain = servers.length === 0 ? undefined : new ServerDrain(runtime, servers, { maxMs: timeoutMs / 2, alert })
  let result: Promise<ShutdownResult> | undefined

  function stop(): Promise<ShutdownResult> {
    result ??= shutDown(client, drain, timeoutMs, cleanup).finally(() => stopListening())
    return result
  }

  const stopListening = exitOnSignals(signals, {
    run: async () => (await stop()).isClean,
    running: () => drain?.running ?? 0,
    alert,
    reportEndedWait(err) {
      // Any other error is the `AbortError` of a function that has obeyed its signal, as the program asked it to.
      if (isCoordinationError(err)) diagnostics.warn({ err }, unhandledText(err), 'cut-work')
      else diagnostics.debug({ err }, 'The shutdown aborted a signal, and no code handled the AbortError')
    },
    timeoutMs,
  })
  return stop
}

/** The error does not say whether its call would have changed anything, so the text has advice for both cases. */
function unhandledText({ code, message }: CoordinationError): string {
  return `The shutdown has refused a write or ended another call, and no code handled the error (${code}: ${message}). Await all running work in stop(), before the function of lead() returns, or before you respond to a request. If the call only waits, as acquire() and watch() do, catch its error`
}

async function shutDown(
  client: ClientInternals,
  drain: ServerDrain | undefined,
  timeoutMs: number,
  cleanup: ShutdownOptions['cleanup'],
): Promise<ShutdownResult> {
  const { runtime, diagnostics, userWork, failures } = client.services
  const beganAt = runtime.monotonicNow()
  const describeCutWork = userWork.watch()
  const msUntil = (share: number): number => Math.max(0, beganAt + share * timeoutMs - runtime.monotonicNow())

  // Requests keep arriving while the entities move, so the server listens until the fleets are left.
  const leaveMs = timeoutMs * (drain === undefined ? shares.drain : shares.leave)
  const drained = waitAtMost(runtime, leaveMs, client.leaveFleets(leaveMs)).then(
    () => drain?.drain(beganAt + shares.drain * timeoutMs) ?? 0,
  )
  drainsOf.set(client, [...(drainsOf.get(client) ?? []), drained])
  const cutRequests = await drained
  if (cutRequests > 0) {
    diagnostics.alert(
      {},
      `The shutdown cut off ${cutRequests} ${cutRequests === 1 ? 'request that was' : 'requests that were'} still running after ${Math.round(shares.drain * timeoutMs)} ms; end long responses at the signal, or raise timeoutMs of gracefulShutdown`,
    )
  }
  await waitAtMost(runtime, msUntil(shares.drain), Promise.all(drainsOf.get(client) ?? []))
  client.refusesCalls = true
  const calls = [...client.busyCallers].map((caller) => caller.untilCallsEnd())
  if (calls.length > 0) await waitAtMost(runtime, msUntil(shares.drain), Promise.all(calls))

  await waitAtMost(runtime, msUntil(1), client.closeWithin(msUntil(shares.close)))
  let cutWork = describeCutWork()
  if (cutWork !== undefined && failures.isSilent) {
    // Work that waits for Kafka ends now, because the closed client has rejected its calls.
    await sleep(runtime, Math.min(unwindMs, msUntil(1) / 2))
    userWork.excuseEnded()
    cutWork = describeCutWork()
    if (cutWork === undefined)
      diagnostics.alert(
        {},
        'Kafka did not respond during the shutdown, so the last writes of this process may be missing; check the brokers, or raise timeoutMs of gracefulShutdown',
      )
  }
  if (cutWork !== undefined) {
    const message = `The shutdown cut off ${cutWork}; stop such work when its signal aborts, or give it more time: see docs/guides/shutdown.md#work-during-a-shutdown`
    diagnostics.alert({}, message)
  }

  const failure = cleanup && (await failureOf(runtime, cleanup, msUntil(1)))
  if (failure !== undefined) diagnostics.alert(failure.fields, `The cleanup of gracefulShutdown ${failure.what}`)
  return { cutRequests, isClean: cutRequests === 0 && cutWork === undefined && failure === undefined }
}

async function failureOf(
  runtime: Runtime,
  cleanup: () => unknown,
  timeoutMs: number,
): Promise<{ readonly what: string; readonly fields: { readonly err?: unknown } } | undefined> {
  try {
    const ended = Promise.resolve(cleanup()).then(() => true)
    if (await waitAtMost(runtime, timeoutMs, ended)) return undefined
    return {
      what: `did not end in the ${Math.round(timeoutMs)} ms that were left of timeoutMs; raise that`,
      fields: {},
    }
  } catch (error) {
    return { what: 'failed; the shutdown goes on. Fix the error that cleanup threw', fields: { err: error } }
  }
}
