/** Runs the operation of a row on an idle client, right after a routine event. */
import { expect, it } from 'vitest'
import type { CoordinatorKey } from '../../../src/kafka/requests/coordinator.js'
import { isInternal } from '../../../src/testing/memory/topics.js'
import { type ClusterSetup, clock, cluster, freshCluster, withOrders } from '../../support/memory.js'
import { IdleProcess } from './idle-process.js'
import type { Who } from './judges.js'
import { brokers, type RoutineEvent, routineEvents } from './routine-events.js'
import type { Row, Start } from './row.js'
import { launcherOf, markersMs, TrialProcess } from './trial-process.js'

/** Cached leaders and coordinators never expire, so a longer time would only cost polls. */
const idleMs = 10_000

export interface Plan {
  readonly row: Row
  readonly setup: ClusterSetup
  /** The process whose client is long-lived. */
  readonly idle: Who
  readonly event?: RoutineEvent
  /** The event precedes the operation (0), or follows its preparation number n. */
  readonly at?: number
  /** The coordinators that the operation needs. */
  readonly keys?: readonly CoordinatorKey[]
}

export interface Seen {
  readonly keys: readonly CoordinatorKey[]
  readonly preparations: number
  /** From the event to the end of the operation. */
  readonly setbacks: number
}

async function allTopics(): Promise<readonly { readonly topic: string; readonly partitions: readonly Placed[] }[]> {
  const outcome = await cluster.serve<'Metadata'>(1, { api: 'Metadata', topics: null }, { version: 12, clientId: null })
  if (outcome.kind !== 'response') throw new Error('Broker 1 does not respond')
  return outcome.response.topics
}

interface Placed {
  readonly partition: number
  readonly replicas: readonly number[]
}

export async function runTrial({ row, setup, idle, event, at, keys = [] }: Plan): Promise<Seen> {
  let loadMs = 0
  const own = { ...(row.cluster ?? withOrders), ...setup }
  const timings = { ...own.timings, loadMs: () => loadMs }
  freshCluster({ ...own, brokers: brokers.length, internalPartitions: 3, timings })
  // The rows count on the wall clock's usual start.
  clock.stepWall(-idleMs)
  const launch = launcherOf(row)
  const start: Start = (memberId, options) => new TrialProcess(launch(memberId, options))
  const launchOf = (who: Who) => ({ ...launch(who), isFirst: who === 'first' })
  const subject = new IdleProcess(launchOf(idle))
  await clock.settle(subject.client.lead('earlier work', () => subject.client.describe('earlier work')))
  await clock.advance(idleMs - clock.monotonicNow())

  async function happen(): Promise<void> {
    const topics = await allTopics()
    const moveLeadersTo = (nodeId: number): void => {
      for (const { topic, partitions } of topics) {
        for (const { partition, replicas } of partitions) {
          const canMove = replicas.includes(nodeId) && cluster.position(topic, partition).leaderId !== nodeId
          if (canMove) cluster.moveLeader(topic, partition, nodeId)
        }
      }
    }
    moveLeadersTo(1)
    await subject.learn(
      keys,
      topics.map(({ topic }) => topic).filter((topic) => !isInternal(topic)),
    )
    const settlesMs = subject.requestTimeoutMs / 2
    const withLoading = (change: () => void): void => {
      loadMs = settlesMs
      change()
      loadMs = 0
    }
    subject.setbacks = 0
    event?.happen({ settlesMs, withLoading, moveLeadersTo, closeConnections: () => subject.closeConnections() })
  }

  const trial = row.trial()
  if (trial.setUp !== undefined) await clock.settle(trial.setUp(start))
  let [preparations, setbacks] = [0, 0]
  for (const who of ['first', 'successor'] as const) {
    const actor = who === idle ? subject : new TrialProcess(launchOf(who))
    const withinMs = row.withinMs + subject.requestTimeoutMs
    if (actor === subject) {
      subject.onPrepared = async () => {
        if (++preparations === at) await happen()
      }
    }
    const begun = actor === subject && at === 0 ? happen() : Promise.resolve()
    await clock.settle(
      begun.then(() => trial.operation(actor)),
      { withinMs },
    )
    subject.onPrepared = undefined
    if (actor === subject) setbacks = subject.setbacks
    await actor.end()
  }
  await clock.advance(markersMs)
  await clock.settle(Promise.resolve(trial.judge(start)))
  return { keys: [...subject.keys.values()], preparations, setbacks }
}

/** Tries the event before each call of the row. Returns how often the client ran into it. */
async function tryEverywhere(plan: Plan, { keys, preparations }: Seen): Promise<number> {
  let setbacks = 0
  for (let at = 0; at <= preparations; at++) {
    try {
      setbacks += (await runTrial({ ...plan, at, keys })).setbacks
    } catch (cause) {
      const when = at === 0 ? 'before the operation' : `after preparation ${at}`
      throw new Error(`The event came ${when}: ${String(cause)}`, { cause })
    }
  }
  return setbacks
}

/** Declares one test for each row and event. `setup` overrides the rows' clusters. */
export function testAfterEvents(rows: readonly Row[], setup: ClusterSetup = {}, idle: Who = 'first'): void {
  for (const row of rows) {
    const isCommand = row.covers[0]?.startsWith('mandate ') === true
    let undisturbed: Seen | undefined
    for (const event of routineEvents) {
      it(`${row.name}: ${event.name}`, async () => {
        undisturbed ??= await runTrial({ row, setup, idle })
        const setbacks = await tryEverywhere({ row, setup, idle, event }, undisturbed)
        if (event.reachesNewClients || !isCommand) expect(setbacks, 'signs of a stale client').toBeGreaterThan(0)
      })
    }
  }
}
