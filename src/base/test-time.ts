/** The seam through which `testEntities` moves the brokers' clock apart from a client's runtime. */
import type { Runtime } from './runtime.js'

export interface TestTime extends Pick<Runtime, 'setTimer'> {
  readonly now: number
  /** Adds the time that the test has skipped to the runtime's clocks, so that ids expire. */
  withSkippedTime(runtime: Runtime): Runtime
}
