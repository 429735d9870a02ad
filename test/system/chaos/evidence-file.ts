/** Keeps the evidence of a run, one JSON value a line: the evidence of some hours is longer than a string may be. */
import { createReadStream, createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pipeline } from 'node:stream/promises'
import type { Consumed, Entry, Evidence, Followed, LogRecord } from './checker/evidence.js'

type Line =
  | LogRecord
  | Consumed
  | { readonly record: Followed }
  | Entry
  | Omit<Evidence, 'records' | 'consumed' | 'followed' | 'journal'>

const fileName = 'evidence.ndjson'

export async function saveEvidence(
  folder: string,
  { records, consumed, followed, journal, ...run }: Evidence,
): Promise<void> {
  await pipeline(
    function* () {
      // The run comes last, so that a file that was cut off is noticed.
      for (const line of [...records, ...consumed, ...followed.map((record) => ({ record })), ...journal, run])
        yield `${JSON.stringify(line)}\n`
    },
    createWriteStream(join(folder, fileName)),
  )
}

export async function loadEvidence(folder: string): Promise<Evidence> {
  const path = join(folder, fileName)
  const records: LogRecord[] = []
  const consumed: Consumed[] = []
  const followed: Followed[] = []
  const journal: Entry[] = []
  for await (const text of createInterface({ input: createReadStream(path) })) {
    const line: Line = JSON.parse(text)
    if ('outcome' in line) records.push(line)
    else if ('event' in line) journal.push(line)
    else if ('record' in line) followed.push(line.record)
    else if ('topic' in line) consumed.push(line)
    else return { ...line, records, consumed, followed, journal }
  }
  throw new Error(`${path} is cut off`)
}
