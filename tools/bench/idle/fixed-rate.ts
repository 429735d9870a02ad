/** Callers that do not wait for each other. */
import { deferred } from '../../../src/base/deferred.js'

/** A machine that falls so far behind does not catch up. */
const maxInFlight = 10_000

export interface Outcome {
  /** From the instant at which the request was due, so a late caller hides no wait. */
  readonly ms: number
  readonly hasFailed: boolean
}

export const randomBelow = (limit: number): number => Math.floor(Math.random() * limit)

/** Begins requests at a fixed rate until `work` has ended, whether or not earlier ones were answered. */
export async function atFixedRate(
  perSecond: number,
  work: Promise<unknown>,
  request: (dueAt: number) => Promise<Outcome>,
): Promise<readonly Outcome[]> {
  const outcomes: Promise<Outcome>[] = []
  let dueAt = performance.now()
  let inFlight = 0
  const overload = deferred<never>()
  const beginDue = (): void => {
    if (inFlight > maxInFlight) overload.reject(new Error(`Over ${maxInFlight} requests wait for an answer`))
    for (; dueAt <= performance.now(); dueAt += 1_000 / perSecond) {
      inFlight += 1
      outcomes.push(request(dueAt).finally(() => inFlight--))
    }
  }
  const timer = setInterval(beginDue, 1)
  await Promise.race([work, overload.promise]).finally(() => clearInterval(timer))
  beginDue()
  return await Promise.all(outcomes)
}
