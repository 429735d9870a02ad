/** Processes with lease stores on a cluster in memory. They share a monotonic clock; each has a wall clock of its own, and so have the brokers. */
import { pino } from 'pino'
import type { Runtime } from '../../src/base/runtime.js'
import { sleep } from '../../src/base/runtime.js'
import { CoordinationClient } from '../../src/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import { ManualClock } from '../../src/testing/clock.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import type { MemoryLink } from '../../src/testing/memory/connection.js'
import { interposed } from '../support/interposed.js'

interface Wall {
  aheadMs: number
}

export interface Process {
  readonly store: LeaseStore
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly wall: Wall
  /** Holds back the next request of this API. Resolves when it has come, with how to let it go. */
  holdNext(api: string): Promise<() => void>
}

export class World {
  readonly clock: ManualClock = new ManualClock()
  readonly brokersWall: Wall = { aheadMs: 0 }
  readonly cluster: MemoryCluster = new MemoryCluster({
    runtime: this.#runtime(this.brokersWall),
    timings: { markerMs: 3, replicationMs: 1 },
  })

  start(memberId: string, aheadMs = 0): Process {
    const wall = { aheadMs }
    const link = this.cluster.link()
    const holds = new Map<string, (go: () => void) => void>()
    const kafka = interposed(link, ({ request: { api } }, pass) => {
      const hold = holds.get(api)
      holds.delete(api)
      return hold === undefined ? pass() : new Promise<void>(hold).then(pass)
    })
    const client = new CoordinationClient({
      kafka,
      memberId,
      logger: pino({ enabled: false }),
      runtime: this.#runtime(wall),
    })
    return {
      store: new LeaseStore({ client }),
      client,
      link,
      wall,
      holdNext: (api) => new Promise((resolve) => holds.set(api, resolve)),
    }
  }

  pass(ms: number): Promise<void> {
    return sleep(this.clock, ms)
  }

  #runtime(wall: Wall): Runtime {
    const { clock } = this
    return {
      monotonicNow: () => clock.monotonicNow(),
      wallNow: () => clock.wallNow() + wall.aheadMs,
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      randomBytes: (length) => clock.randomBytes(length),
      random: () => clock.random(),
      processName: () => clock.processName(),
    }
  }
}

/** The body of a test in a new world, whose clock runs whenever the test waits. */
export function inWorld(body: (world: World) => Promise<void>): () => Promise<void> {
  return async () => {
    const world = new World()
    await world.clock.settle(body(world), { withinMs: 3_600_000 })
  }
}
