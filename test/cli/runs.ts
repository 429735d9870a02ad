import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect } from 'vitest'
import { passes } from '../../src/base/passes.js'
import { orUndefined } from '../../src/base/thrown.js'
import { CoordinationClient } from '../../src/index.js'
import type { Child } from '../support/child.js'
import { registeredMembers, roleInLog } from '../support/coordination-topic.js'
import { kafkaAt } from '../support/kafkajs.js'
import type { Cluster } from './clusters.js'
import { endRunningAfterEach, startRun, worker } from './mandate.js'

export const coordinationTopic = '__coordination_state'

export interface Runs {
  /** A client in the process of the test. Call it within tests only. */
  readonly client: () => CoordinationClient
  readonly run: (role: string, words?: readonly string[], brokers?: readonly string[]) => Child
  readonly expectNothingLeft: (role: string) => Promise<void>
  readonly untilWaiting: (role: string) => Promise<void>
}

/** Ends every process and command of `run` after the suite that calls it. */
export function useRuns(cluster: () => Cluster): Runs {
  let client: CoordinationClient
  const started: Child[] = []
  endRunningAfterEach()

  beforeAll(() => {
    client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap) })
  })

  afterAll(async () => {
    await client?.close()
    for (const child of started) {
      // A command that a failed test has left keeps the pipe open whose end `child.kill` waits for.
      for (const { event, pid } of child.events)
        if (event === 'started' && isWorker(pid)) passes(() => process.kill(Number(pid), 'SIGKILL'))
      await child.kill()
    }
  })

  function run(role: string, words: readonly string[] = [], brokers = cluster().bootstrap): Child {
    const child = startRun(brokers, role, words)
    started.push(child)
    return child
  }

  /** Whether `pid` is still the process of a command. The system reuses the ids of ended processes. */
  function isWorker(pid: unknown): boolean {
    return orUndefined(() => readFileSync(`/proc/${Number(pid)}/cmdline`, 'utf8'))?.includes(worker) === true
  }

  async function expectNothingLeft(role: string): Promise<void> {
    expect((await client.describe(role)).state).toBe('vacant')
    expect(registeredMembers(await roleInLog(cluster().bootstrap, coordinationTopic, role))).toEqual([])
  }

  /** Resolves once somebody else than this process's own client waits for the role. */
  async function untilWaiting(role: string): Promise<void> {
    // A watch does not report changes of the roster alone.
    while (!(await client.describe(role)).roster.some(({ memberId }) => memberId !== client.memberId)) await delay(20)
  }

  return { client: () => client, run, expectNothingLeft, untilWaiting }
}
