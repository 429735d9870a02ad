/** Processes with lease stores on a cluster in memory. They share a monotonic clock; each has a wall clock of its own, and so have the brokers. */
import type { Runtime } from '../../src/base/runtime.js'
import type { CoordinationClient } from '../../src/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import type { ManualClock } from '../../src/testing/clock.js'
import type { MemoryLink } from '../../src/testing/memory/connection.js'
import { interposed } from '../support/interposed.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, freshCluster, newClient, withDelays } from '../support/memory.js'

interface Wall {
  aheadMs: number
}

export interface Process {
  readonly store: LeaseStore
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly wall: Wall
  readonly warnings: readonly string[]
  /** Holds back the next request of this API. Resolves when it has come, with how to let it go. */
  holdNext(api: string): Promise<() => void>
  /** Holds back all responses of this API, until the returned function is called. */
  holdResponses(api: string): () => void
}

export const brokersWall: Wall = { aheadMs: 0 }

/** Wraps the body of a test: it gets a fresh cluster, and the clock runs whenever the body waits. */
export function onRunningClock(body: () => Promise<void>): () => Promise<void> {
  return async () => {
    brokersWall.aheadMs = 0
    freshCluster({ ...withDelays, runtimeOf: (base) => runtimeOn(base, brokersWall) })
    await clock.settle(body(), { withinMs: 3_600_000 })
  }
}

export function startStore(memberId: string, aheadMs = 0): Process {
  const wall = { aheadMs }
  const link = cluster.link()
  const holds = new Map<string, (go: () => void) => void>()
  const gates = new Map<string, Promise<void>>()
  const kafka = interposed(link, async ({ request: { api } }, pass) => {
    const hold = holds.get(api)
    holds.delete(api)
    const response = await (hold === undefined ? pass() : new Promise<void>(hold).then(pass))
    await gates.get(api)
    return response
  })
  const warnings: string[] = []
  const client = newClient({ kafka, memberId, logger: warningsTo(warnings), runtime: runtimeOn(clock, wall) })
  return {
    store: new LeaseStore({ client }),
    client,
    link,
    wall,
    warnings,
    holdNext: (api) => new Promise((resolve) => holds.set(api, resolve)),
    holdResponses: (api) => {
      let resume = (): void => undefined
      gates.set(api, new Promise((resolve) => (resume = resolve)))
      return resume
    },
  }
}

function runtimeOn(base: ManualClock, wall: Wall): Runtime {
  return {
    monotonicNow: () => base.monotonicNow(),
    wallNow: () => base.wallNow() + wall.aheadMs,
    setTimer: (delayMs, callback) => base.setTimer(delayMs, callback),
    randomBytes: (length) => base.randomBytes(length),
    random: () => base.random(),
    processName: () => base.processName(),
  }
}
