/** `mandate fleet state`: prints the newest committed state of a durable entity, without joining. */
import { isCoordinationError } from '../../base/errors.js'
import { idCountsOf, storedState } from '../../fleet/observe/stored-state.js'
import { CommandError, exitCodes } from '../exit-codes.js'
import { cells } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { bytesJson, bytesText, stampOf } from '../output/record-text.js'
import { openOutput, tableText } from '../output/results.js'
import { localTime } from '../output/status-text.js'
import { withSession } from '../session.js'
import type { FleetShowFlags } from './fleet.js'

const columns = ['ENTITY', 'PARTITION', 'OFFSET', 'WRITTEN', 'TERM', 'ID RECORDS', 'HEADER IDS']

/** Ends with 3 if the entity has no state. */
export async function showState(fleet: string, entity: string, flags: FleetShowFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, { client: { createTopic: false }, takesAnyTopic: true }, async ({ client }) => {
    const reading = storedState(client, fleet, entity, { timeoutMs: flags.timeoutMs })
    const { topic, partition, message } = await reading.catch((error: unknown) => {
      if (!isCoordinationError(error, 'TOPIC') || error.setting !== 'existence') throw error
      const text = `The fleet ${JSON.stringify(fleet)} is not durable: there is no topic '${error.topic}'`
      throw new CommandError(exitCodes.unfit, text, { cause: error })
    })
    const place = { fleet, entity, topic, partition }
    if (message === undefined) {
      printMessage(`The entity ${JSON.stringify(entity)} has no state: it was never changed, or it was forgotten`)
      const text = tableText({ columns: columns.slice(0, 2), rows: [cells(entity, partition)] })
      output.print({ document: { ...place, state: null }, text })
      return exitCodes.notHeld
    }
    const { offset, value } = message
    const timestamp = Number(message.timestamp)
    const term = stampOf(message)?.term
    const ids = idCountsOf(message)
    if (ids === undefined)
      printMessage("The ids in the record's header cannot be decoded, so updates of the entity fail")
    const counts = { idRecords: ids?.records ?? null, headerIds: ids?.inHeader ?? null }
    const row = cells(entity, partition, offset, localTime(timestamp), term, ids?.records, ids?.inHeader)
    output.print({
      // The state stays text, because JSON readers round 64-bit numbers.
      document: { ...place, offset, timestamp, term: term ?? null, ...counts, ...bytesJson('state', value) },
      text: `${tableText({ columns, rows: [row] })}\n\n${bytesText(value)}`,
    })
    return exitCodes.ok
  })
}
