// One caller for each tenant. It sends an order every two seconds, and repeats it until it is confirmed.
import { request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { flags } from './flags.mjs'

const orderEveryMs = 2_000
const retryAfterMs = 500
const firstTimeoutMs = 2 * flags.leaseMs
/** Further callers wait for their turn, so that the load fits the machine. */
const mostInFlight = 64
const giveUpMs = 180_000

export class Callers {
  /** The last confirmed order, by tenant. */
  #confirmed = new Map()
  #waitsMs = []
  #failures = new Map()
  #isStopped = false
  #loops
  #inFlight = 0
  #waiting = []

  constructor(address, tenants) {
    printRow('callers saw', 'orders', 'median ms', 'slowest ms', 'repeated after')
    this.#loops = Array.from({ length: tenants }, async (_, index) => {
      const tenant = `tenant-${index}`
      this.#confirmed.set(tenant, 0)
      await delay((index / tenants) * orderEveryMs)
      for (let order = 1; !this.#isStopped; order++) {
        await this.#untilConfirmed(`${address}/tenants/${tenant}/orders/${order}`)
        this.#confirmed.set(tenant, order)
        await delay(orderEveryMs * (0.75 + Math.random() / 2))
      }
    })
  }

  /** Waits until each tenant had a further order confirmed, and prints what callers saw since the last report. */
  async report(event) {
    const before = [...this.#confirmed]
    while (before.some(([tenant, order]) => this.#confirmed.get(tenant) === order)) await delay(50)
    const waits = this.#waitsMs.splice(0).sort((a, b) => a - b)
    const failures = [...this.#failures].map(([failure, count]) => `${count} x ${failure}`).join(', ')
    this.#failures.clear()
    printRow(event, waits.length, waits[waits.length >> 1], waits.at(-1), failures || '-')
  }

  /** Resolves with the last confirmed order of each tenant. */
  async stop() {
    this.#isStopped = true
    await Promise.all(this.#loops)
    return this.#confirmed
  }

  async #inTurn(call) {
    if (this.#inFlight < mostInFlight) this.#inFlight += 1
    else await new Promise((resolve) => this.#waiting.push(resolve))
    const outcome = await call()
    if (this.#waiting.length > 0) this.#waiting.shift()()
    else this.#inFlight -= 1
    return outcome
  }

  async #untilConfirmed(url) {
    const startedAt = performance.now()
    for (let timeoutMs = firstTimeoutMs; ; ) {
      const outcome = await this.#inTurn(() => put(url, timeoutMs))
      if (outcome === 200) break
      // On an overloaded machine a fixed time-out would let no request finish.
      if (outcome === 'time-out') timeoutMs *= 2
      if (performance.now() - startedAt > giveUpMs) throw new Error(`${url} still gives ${outcome}`)
      this.#failures.set(outcome, (this.#failures.get(outcome) ?? 0) + 1)
      await delay(retryAfterMs)
    }
    this.#waitsMs.push(Math.round(performance.now() - startedAt))
  }
}

/** Resolves with the status, or with the reason why there is none. */
function put(url, timeoutMs) {
  return new Promise((resolve) => {
    request(url, { method: 'PUT', signal: AbortSignal.timeout(timeoutMs) }, (answer) =>
      resolve(answer.resume().statusCode),
    )
      .on('error', (error) => resolve(error.name === 'AbortError' ? 'time-out' : error.code))
      .end()
  })
}

function printRow(event, orders, median, slowest, failures) {
  const figures = [orders, median, slowest].map((figure) => String(figure).padStart(12)).join('')
  console.log(`${event.padEnd(22)}${figures}  ${failures}`)
}
