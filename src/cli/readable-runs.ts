/** The runs of roles for `describe`, `roles` and the console, which must work without the notes topic. */

import { isCoordinationError } from '../base/errors.js'
import { allRuns, internalsOf } from '../client/internals.js'
import type { AskOptions, CoordinationClient, LeadershipStatus, PastRun } from '../index.js'
import { inShellWords } from './output/shell-words.js'

export interface ReadableRuns {
  readonly runs: readonly PastRun[]
  readonly problem?: string
}

/** The runs of each role that has some, newest first. `statusOf` gives the roles as they were last listed. */
export function runsOfAll(
  client: CoordinationClient,
  statusOf: (role: string) => LeadershipStatus | undefined,
  options: AskOptions,
): Promise<ReadonlyMap<string, readonly PastRun[]>> {
  const { ask, services } = internalsOf(client)
  return ask(options, 'The list of runs', (deadline) =>
    allRuns(services, deadline, statusOf, (role) => client.runs(role, { ...options, signal: deadline.signal })),
  )
}

export async function readableRuns(client: CoordinationClient, role: string, timeoutMs: number): Promise<ReadableRuns> {
  try {
    return { runs: await client.runs(role, { timeoutMs }) }
  } catch (error) {
    if (!isCoordinationError(error)) throw error
    // Kafka refuses a principal without permission even if the topic does not exist. A refused name has no runs.
    return error.code === 'UNAUTHORIZED' || error.code === 'CONFIG'
      ? { runs: [] }
      : { runs: [], problem: inShellWords(error.message) }
  }
}
