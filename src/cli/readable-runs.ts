/** The runs of a role for `describe` and the console, which must work without the notes topic. */

import { isCoordinationError } from '../base/errors.js'
import type { CoordinationClient, PastRun } from '../index.js'
import { inShellWords } from './output/shell-words.js'

export interface ReadableRuns {
  readonly runs: readonly PastRun[]
  readonly problem?: string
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
