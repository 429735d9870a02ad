/**
 * Finds out whether a cluster responds, and which client to use for it.
 *
 * A broker of the list may accept connections and never respond. So a client that asks the next broker first joins in
 * after each second, and the first client that gets a response is used.
 */
import { isCoordinationError, isRetriableTransport } from '../base/errors.js'
import { linkedSignal } from '../base/linked-signal.js'
import { longestTimeoutMs, sleep, systemRuntime } from '../base/runtime.js'
import type { CoordinationClient } from '../index.js'
import { CommandError, exitCodes } from './exit-codes.js'
import type { OpenedKafka } from './kafka.js'

export interface Attempt {
  readonly client: CoordinationClient
  readonly kafka: OpenedKafka
}

export interface ReachOptions {
  readonly brokers: readonly string[]
  /** Makes a client that asks the brokers in this order. */
  readonly open: (brokers: readonly string[]) => Attempt
  /** Checks the coordination topic with a client. Rejects with `TRANSPORT` if no broker responds. */
  readonly ask: (client: CoordinationClient, signal: AbortSignal, timeoutMs: number) => Promise<void>
  /** How long to wait for a response; may be infinite. */
  readonly reachTimeoutMs: number
  /** A wait that goes on after this time is explained to the user, and again each minute. */
  readonly explainAfterMs: number
  /** Ends the wait with its reason. */
  readonly signal: AbortSignal | undefined
  /** Says a sentence to the user. */
  readonly printMessage: (sentence: string) => void
}

const nextClientAfterMs = 1_000
const askAgainAfterMs = 100
const explainEveryMs = 60_000
const maxClients = 5

/** @throws what `open` throws; what `ask` throws once a broker responds; else a `CommandError` with 6. */
export async function reachCluster(options: ReachOptions): Promise<CoordinationClient> {
  const { brokers, open, ask, reachTimeoutMs, explainAfterMs, printMessage } = options
  const over = new AbortController()
  const { signal, unlink } = linkedSignal([options.signal, over.signal])
  const attempts: Attempt[] = []
  const silenceText = (afterMs: number): string => {
    const problems = new Set(attempts.flatMap(({ kafka }) => kafka.lastProblem() ?? []))
    const why = problems.size === 0 ? '' : `: ${[...problems].join('; ')}`
    return `Kafka at ${brokers.join(', ')} did not respond within ${afterMs / 1_000} s${why}`
  }

  async function explainWait(): Promise<void> {
    let pauseMs = explainAfterMs
    for (let waitedMs = pauseMs; waitedMs < reachTimeoutMs; waitedMs += pauseMs) {
      await sleep(systemRuntime, pauseMs, signal)
      printMessage(`${silenceText(waitedMs)}. Still trying`)
      pauseMs = explainEveryMs
    }
  }

  /** A client gives up its search for the topic after two request timeouts, however long its caller would wait. */
  async function askWithin(client: CoordinationClient, ms: number): Promise<void> {
    const until = systemRuntime.monotonicNow() + ms
    for (let leftMs = ms; ; await sleep(systemRuntime, askAgainAfterMs, signal)) {
      try {
        return await ask(client, signal, Math.min(leftMs, longestTimeoutMs))
      } catch (error) {
        leftMs = Math.floor(until - systemRuntime.monotonicNow()) - askAgainAfterMs
        if (leftMs <= 0 || !isRetriableTransport(error)) throw error
      }
    }
  }

  async function attemptFrom(
    index: number,
  ): Promise<{ readonly client: CoordinationClient } | { readonly error: unknown }> {
    if (index > 0) await sleep(systemRuntime, index * nextClientAfterMs, signal)
    try {
      const attempt = open([...brokers.slice(index), ...brokers.slice(0, index)])
      attempts.push(attempt)
      await askWithin(attempt.client, reachTimeoutMs - index * nextClientAfterMs)
      return { client: attempt.client }
    } catch (error) {
      // Any other error is a bad setting, a broker's error response, or the end of the wait: no further client would
      // change it.
      if (isCoordinationError(error, 'TRANSPORT')) throw error
      return { error }
    }
  }

  // It rejects when the wait is over.
  explainWait().catch(() => undefined)
  let used: CoordinationClient | undefined
  try {
    const first = await Promise.any(brokers.slice(0, maxClients).map((_, index) => attemptFrom(index)))
    if ('error' in first) throw first.error
    used = first.client
    return used
  } catch (error) {
    if (!(error instanceof AggregateError)) throw error
    const reason = silenceText(reachTimeoutMs)
    const hasAdvice = reason.includes('check that Kafka is running')
    const message = hasAdvice ? reason : `${reason}. Check that Kafka runs, and the connection settings`
    throw new CommandError(exitCodes.unreachable, message, { cause: error })
  } finally {
    over.abort()
    unlink()
    const unused = attempts.map(({ client }) => client).filter((client) => client !== used)
    await Promise.all(unused.map((client) => client.close({ timeoutMs: 0 })))
  }
}
