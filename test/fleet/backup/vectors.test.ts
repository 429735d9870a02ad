/** The format of backups, against its golden vectors. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkBackup } from '../../../src/fleet/backup/backup-file.js'
import {
  type Bytes,
  bytesFor,
  contentOf,
  type Entry,
  entryText,
  type RecordEntry,
} from '../../../src/fleet/backup/entries.js'
import { EntryRecords, type ImportedRecord } from '../../../src/fleet/backup/entry-records.js'
import { LineReader, LineWriter } from '../../../src/fleet/backup/lines.js'
import { decodeImportRecord, encodeImportRecord, type ImportRecord } from '../../../src/format/fleet/import-record.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { projectPath } from '../../support/project-root.js'
import { inPieces } from './backups.js'

type Named<Fields> = readonly (Fields & { name: string })[]

const vectors: {
  bytes: Named<{ hex: string; json: Bytes }>
  files: Named<{ entries: Entry[]; text: string; identity: string }>
  invalid: Named<{ text: string; line: number }>
  records: Named<{ entries: RecordEntry[]; partitions: number; now: number; records: unknown[] }>
  imports: Named<{ fields: ImportRecord; text: string }>
} = JSON.parse(readFileSync(projectPath('golden-vectors', 'backups-v0', 'vectors.json'), 'utf8'))

const hexOf = (content: string | Uint8Array | null): string | null =>
  content === null ? null : Buffer.from(content).toString('hex')

test.each(vectors.bytes)('bytes: $name', ({ hex, json }) => {
  expect([bytesFor(Buffer.from(hex, 'hex')), hexOf(contentOf(json))]).toEqual([json, hex])
})

test.each(vectors.files)('file: $name', ({ entries, text, identity }) => {
  const [writer, reader] = [new LineWriter(), new LineReader()]
  expect(entries.map((entry) => writer.line(entryText(entry))).join('')).toBe(text)
  expect(text.split('\n').flatMap((line) => reader.read(line) ?? [])).toMatchObject(entries)
  expect(reader.finish()).toBe(identity)
})

test.each(vectors.invalid)('invalid: $name', async ({ text, line }) => {
  await expect(checkBackup(inPieces(text), parseFleetName('accounts'))).rejects.toThrow(`Line ${line} of the backup`)
})

test.each(vectors.records)('records: $name', ({ entries, partitions, now, records }) => {
  const written: unknown[] = []
  const take = ({ partition, key, value, headers }: ImportedRecord): void => {
    const inHex = headers.map(([name, content]) => [name, hexOf(content)])
    written.push({ partition, key: String(key), value: hexOf(value), headers: inHex })
  }
  const converter = new EntryRecords({ partitions, brokerNow: () => now, importedDueAt: () => undefined, take })
  for (const entry of entries) converter.add(entry)
  converter.end()
  expect(written).toEqual(records)
})

test.each(vectors.imports)('record of an import: $name', ({ fields, text }) => {
  expect([encodeImportRecord(fields), decodeImportRecord(Buffer.from(text))]).toEqual([text, fields])
})
