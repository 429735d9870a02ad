/** The record by which an import holds a state topic. `golden-vectors/backup.md` describes it. */
import { maxInt32 } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, integerIn } from './document.js'

export interface ImportRecord {
  /** The identity of the backup. */
  readonly file: string
  /** The count by which the import places keys. */
  readonly partitions: number
  /** A finished import keeps its record, because a replica that was away may miss a tombstone. */
  readonly isDone: boolean
}

/** It lies in partition 0. Members take any key that begins with `/i` for that of an id record. */
export const importKey = '/backup'

export function encodeImportRecord({ file, partitions, isDone }: ImportRecord): string {
  return JSON.stringify({ version: formatVersion, file, partitions, isDone })
}

/** @throws `FORMAT` */
export function decodeImportRecord(bytes: Uint8Array): ImportRecord {
  const document = documentIn('import', bytes)
  const { file, isDone } = document.fields
  if (typeof file !== 'string') throw document.refusal('file', 'it is no text')
  if (typeof isDone !== 'boolean') throw document.refusal('isDone', 'it is neither true nor false')
  return { file, partitions: integerIn(document, 'partitions', 1, maxInt32), isDone }
}
