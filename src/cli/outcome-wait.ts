/** Waits for the outcome of a request to an entity's owner. */
import { thrownMessage } from '../base/errors.js'
import { systemRuntime } from '../base/runtime.js'
import { printMessage } from './output/print-message.js'

const defaultWaitMs = 5_000

/** Never rejects, because the request stays in force. */
export async function outcomeWithin<Outcome>(
  waitMs: number | undefined,
  read: (signal: AbortSignal) => Promise<Outcome | undefined>,
): Promise<Outcome | 'unknown'> {
  const late = new AbortController()
  const timer = systemRuntime.setTimer(waitMs ?? defaultWaitMs, () => late.abort())
  try {
    return (await read(late.signal)) ?? 'unknown'
  } catch (error) {
    if (!late.signal.aborted) printMessage(`The outcome could not be read: ${thrownMessage(error)}`)
    return 'unknown'
  } finally {
    timer.cancel()
  }
}
