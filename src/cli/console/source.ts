/** Everything that the console reads through one client, and the sign that this client is of no further use. */
import { type Runtime, sleep } from '../../base/runtime.js'
import { type ClientInternals, type CoordinationLog, internalsOf } from '../../client/internals.js'
import { Fleet } from '../../fleet/index.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import type { CoordinationClient } from '../../index.js'
import { type ReadableRuns, readableRuns, runsOfAll } from '../readable-runs.js'
import type { DurableFleets, FleetOf } from './fleet-registry.js'
import type { RecordedRuns } from './job-runs.js'
import type { ConsoleClient } from './observer.js'
import { type TermLog, termsByPartition } from './term-log.js'

export interface ConsoleSource {
  readonly client: ConsoleClient
  /** Default: there are no fleets. */
  readonly fleetOf?: FleetOf
  /** Default: a fleet is found only by its members. */
  readonly durableFleets?: DurableFleets
  /** Default: no role has runs. */
  readonly runsOf?: (role: string) => Promise<ReadableRuns>
  /** Default: no job has findings. */
  readonly recordedRuns?: RecordedRuns
  /** Default: each role is read alone. */
  readonly termLog?: TermLog
}

const longestReadMs = 10_000
const checkEveryMs = 2_000
/** A new client may refuse the same topic again, and each one reads all of it. */
const checksOfUnfitTopic = 30

export function sourceOf(client: CoordinationClient): ConsoleSource {
  const internals = internalsOf(client)
  return {
    client,
    fleetOf: (name) => new Fleet({ client, name }),
    durableFleets: (options) => durableFleets(internals, options),
    runsOf: (role) => readableRuns(client, role, longestReadMs),
    recordedRuns: (options, statusOf) => runsOfAll(client, statusOf, options),
    termLog: termsByPartition(internals),
  }
}

/**
 * Resolves when the cluster or a topic of roles is no longer the one that the client has read, as after a restart of
 * the dev broker. A client never recovers from that, because its offsets mean nothing there.
 *
 * @throws the signal's reason.
 */
export async function untilSpent(
  { services, ask }: ClientInternals,
  runtime: Runtime,
  signal: AbortSignal,
): Promise<void> {
  let hasLostNotes = false
  const unlisten = services.notes.listen({
    changed: () => undefined,
    topicChanged: () => {
      hasLostNotes = true
    },
  })
  const openLog = () => ask({ signal, timeoutMs: longestReadMs }, 'The console', (deadline) => services.log(deadline))
  let clusterId: string | undefined
  let log: CoordinationLog | undefined
  let wasFit = false
  try {
    for (let checks = 0; !hasLostNotes; checks++) {
      clusterId ??= services.metadata.clusterId
      await sleep(runtime, checkEveryMs, signal)
      if (clusterId !== undefined && clusterId !== services.metadata.clusterId) return
      log ??= await openLog().catch(() => undefined)
      if (log === undefined) continue
      if (isFit(log)) wasFit = true
      else if (wasFit || checks >= checksOfUnfitTopic) return
    }
  } finally {
    unlisten()
  }
}

function isFit(log: CoordinationLog): boolean {
  try {
    log.throwIfTopicChanged()
    return true
  } catch {
    return false
  }
}
