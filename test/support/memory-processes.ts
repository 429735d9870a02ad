/** Clients of `memory.ts` in simulated processes, each with a network and clocks of its own. */
import { afterEach } from 'vitest'
import type { ClientOptions, CoordinationClient } from '../../src/index.js'
import type { MemoryLink } from '../../src/testing/index.js'
import { silentLogger } from './logger.js'
import { type ClusterSetup, clock, cluster, newClient, useCluster } from './memory.js'
import { SimulatedProcess } from './simulated-process.js'

export interface ClientProcess {
  readonly client: CoordinationClient
  /** Its network, which the test can cut or silence. */
  readonly link: MemoryLink
  /** Its process, which the test can stop, or whose clock it can set. */
  readonly process: SimulatedProcess
}

const started: ClientProcess[] = []

/** As `useCluster`. After each test, it closes every client whose process runs. */
export function useProcesses(setup?: ClusterSetup): void {
  useCluster(setup)
  afterEach(async () => {
    const all = started.splice(0)
    for (const { link } of all) link.heal()
    const running = all.filter(({ process }) => process.isRunning)
    await clock.settle(Promise.all(running.map(({ client }) => client.close())))
  })
}

export function startProcess(
  memberId: string,
  { wallOffsetMs = 0, ...options }: Partial<ClientOptions> & { readonly wallOffsetMs?: number } = {},
): ClientProcess {
  const process = new SimulatedProcess(memberId, clock, { seed: started.length + 1, wallOffsetMs })
  const link = cluster.link()
  link.enter = (event) => process.enter(event)
  const client = newClient({ kafka: link, runtime: process, memberId, logger: silentLogger, ...options })
  started.push({ client, link, process })
  return { client, link, process }
}

/** The process ends without a word, as by `kill -9`. */
export function killProcess({ process, link }: ClientProcess): void {
  process.kill()
  link.cut()
}
