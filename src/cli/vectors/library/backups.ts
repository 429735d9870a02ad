/** Checks this library against the vectors of backups. */
import { rejects } from 'node:assert'
import { checkBackup } from '../../../fleet/backup/backup-file.js'
import {
  type Bytes,
  bytesFor,
  contentOf,
  type Entry,
  entryText,
  type RecordEntry,
} from '../../../fleet/backup/entries.js'
import { EntryRecords, type ImportedRecord } from '../../../fleet/backup/entry-records.js'
import { LineReader, LineWriter } from '../../../fleet/backup/lines.js'
import { decodeImportRecord, encodeImportRecord, type ImportRecord } from '../../../format/fleet/import-record.js'
import { parseFleetName } from '../../../format/fleet/names.js'
import { bothWays, type Checks, type Fields, hex, same, unhex } from './check.js'

export const backupChecks: Checks = {
  bytes: (vector: { hex: string; json: Bytes }) =>
    same([bytesFor(unhex(vector.hex)), hex(contentOf(vector.json))], [vector.json, vector.hex]),
  files({ entries, text, identity }: Fields<'text' | 'identity'> & { entries: Entry[] }) {
    const [writer, reader] = [new LineWriter(), new LineReader()]
    same(entries.map((entry) => writer.line(entryText(entry))).join(''), text)
    const read = text.split('\n').flatMap((line) => reader.read(line) ?? [])
    same([read.map((entry) => ({ ...entry, crc: undefined })), reader.finish()], [entries, identity])
  },
  async invalid({ text, line }: Fields<'text', 'line'>) {
    async function* pieces(): AsyncIterable<string> {
      yield text
    }
    await rejects(checkBackup(pieces, parseFleetName('accounts')), new RegExp(`Line ${line} of the backup`))
  },
  records({
    entries,
    partitions,
    now,
    records,
  }: {
    entries: RecordEntry[]
    partitions: number
    now: number
    records: unknown
  }) {
    const written: unknown[] = []
    const take = ({ partition, key, value, headers }: ImportedRecord): void => {
      const inHex = headers.map(([name, content]) => [name, content && hex(content)])
      written.push({ partition, key: String(key), value: value && hex(value), headers: inHex })
    }
    const converter = new EntryRecords({ partitions, brokerNow: () => now, importedDueAt: () => undefined, take })
    for (const entry of entries) {
      converter.pauseBefore(entry)
      converter.add(entry)
    }
    converter.end()
    same(written, records)
  },
  imports: ({ fields, text }: { fields: ImportRecord; text: string }) =>
    bothWays(encodeImportRecord, decodeImportRecord, fields, text),
}
