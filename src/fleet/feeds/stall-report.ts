/** The record at which one partition of a feed waits, for `health` and the log. */

import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import type { FedRecord } from './options.js'

const pauses = { firstMs: 100, longestMs: 10_000 }
/** A record that takes longer, with its retries, makes the member unhealthy. */
const unhealthyAfterMs = { failing: 5_000, running: 60_000 }

export class StallReport {
  readonly #services: Services
  readonly #fleet: string
  #record: FedRecord | undefined
  #since = 0
  #failures = 0
  #why = ''

  constructor(services: Services, fleet: string) {
    this.#services = services
    this.#fleet = fleet
  }

  get problem(): string | undefined {
    const ms = this.#services.runtime.monotonicNow() - this.#since
    return this.#record === undefined || ms < unhealthyAfterMs[this.#failures === 0 ? 'running' : 'failing']
      ? undefined
      : this.#text
  }

  begin(record: FedRecord): void {
    this.#record = record
    this.#since = this.#services.runtime.monotonicNow()
    this.#failures = 0
    this.#why = 'its function has not settled for a minute; give what it awaits a timeout'
  }

  /** Resolves when the record may be tried again. */
  pause(why: string, err: unknown, signal: AbortSignal): Promise<void> {
    const { runtime, diagnostics } = this.#services
    this.#why = why
    if (Number.isInteger(Math.log2(++this.#failures))) diagnostics.alert({ fleet: this.#fleet, err }, this.#text)
    return sleep(runtime, backoffMs(runtime, this.#failures - 1, pauses), signal)
  }

  end(): void {
    this.#record = undefined
  }

  get #text(): string {
    const { topic, partition, offset } = this.#record ?? {}
    return `The feed has stopped at offset ${offset} of ${topic}-${partition}, because ${this.#why}`
  }
}
