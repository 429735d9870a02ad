/** `mandate fleet state`: prints the committed state of one durable entity or of all, without joining. */
import { internalsOf, stampOf } from '../../client/internals.js'
import { type EntityRecord, headerFactsOf, storedRecords, storedState } from '../../fleet/observe/stored-state.js'
import { stateDigest } from '../../format/fleet/state.js'
import type { CoordinationClient } from '../../index.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { cells } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { bytesText, withBytes } from '../output/record-text.js'
import { openOutput, streamUntilUnread, tableText } from '../output/results.js'
import { outputWritten } from '../output/standard-output.js'
import { localTime } from '../output/status-text.js'
import { fleetSession, withSession } from '../session.js'
import type { SetFlags } from './fleet-commands.js'

export interface StateFlags extends SetFlags {
  readonly prefix?: string
}

const columns = ['ENTITY', 'PARTITION', 'OFFSET', 'WRITTEN', 'TERM', 'ID RECORDS', 'HEADER IDS']

/** Ends with 3 if the entity has no state. */
export async function showState(fleet: string, entity: string, flags: StateFlags): Promise<number> {
  if (flags.prefix !== undefined) throw usageError('Give either an entity or --prefix, not both')
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, fleetSession, async ({ client }) => {
    const { topic, partition, message } = await storedState(client, fleet, entity, { timeoutMs: flags.timeoutMs })
    if (message === undefined) {
      printMessage(
        `The entity ${JSON.stringify(entity)} has no state: no call or message has changed it yet, or it was forgotten. Check the name, and its pending messages with \`mandate fleet messages\``,
      )
      const text = tableText({ columns: columns.slice(0, 2), rows: [cells(entity, partition)] })
      output.print({ document: { fleet, entity, topic, partition, state: null }, text })
      return exitCodes.notHeld
    }
    const document = stateJson(fleet, { entity, topic, partition, message })
    const { offset, timestamp, term, idRecords, headerIds, shape } = document
    if (headerIds === null)
      printMessage(
        "The idempotency ids in the record's header cannot be decoded, so the entity cannot be changed; see docs/operations/runbooks.md#repair-one-entity",
      )
    const ids = [idRecords ?? undefined, headerIds ?? undefined]
    const row = cells(entity, partition, offset, localTime(timestamp), term ?? undefined, ...ids)
    const table = shape
      ? { columns: [...columns, 'STATE VERSION'], rows: [[...row, ...cells(shape)]] }
      : { columns, rows: [row] }
    output.print({
      document,
      text: `${tableText(table)}\nDigest: ${document.digest ?? '-'}\n\n${bytesText(message.value)}`,
    })
    return exitCodes.ok
  })
}

/** Ends with 0 also if there is no entity, or when nobody reads its output any more. */
export async function listStates(fleet: string, flags: StateFlags): Promise<number> {
  const output = openOutput(flags.output, 'ndjson')
  return await withSession(flags, fleetSession, ({ client }) =>
    streamUntilUnread(
      (signal) => recordsOf(client, fleet, flags, signal),
      (records) => output.streamAll(records, (record) => stateJson(fleet, record), stateLine),
    ),
  )
}

async function* recordsOf(
  client: CoordinationClient,
  fleet: string,
  { prefix, timeoutMs }: StateFlags,
  signal: AbortSignal,
): AsyncIterable<readonly EntityRecord[]> {
  for await (const records of storedRecords(internalsOf(client), fleet, { prefix, timeoutMs, signal })) {
    yield records
    // Node.js buffers without a bound what a slow reader of a pipe has not taken.
    await outputWritten()
  }
}

function stateLine({ entity, message }: EntityRecord): string {
  return `${printable(entity)}\t${bytesText(message.value)}`
}

function stateJson(fleet: string, { entity, topic, partition, message }: EntityRecord) {
  const ids = headerFactsOf(message)
  const fields = {
    fleet,
    entity,
    topic,
    partition,
    offset: message.offset,
    timestamp: Number(message.timestamp),
    term: stampOf(message)?.term.toString() ?? null,
    idRecords: ids?.records ?? null,
    headerIds: ids?.inHeader ?? null,
    ...(ids !== undefined && ids.shape > 0 && { shape: ids.shape }),
    digest: ids === undefined ? null : stateDigest({ encoded: message.value, shape: ids.shape }, 'hex'),
  }
  // The state stays text, because JSON readers round 64-bit numbers.
  return withBytes(fields, 'state', message.value)
}
