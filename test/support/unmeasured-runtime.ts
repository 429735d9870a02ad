/** The machine's runtime without its CPU time, for fleets whose transactions and owners must not depend on how fast the machine is. */
import type { Runtime } from '../../src/base/runtime.js'
import { systemRuntime } from '../../src/base/runtime.js'

export const unmeasuredRuntime: Runtime = { ...systemRuntime, usage: () => ({ busyMs: 0, cpuMs: 0, cores: 1 }) }
