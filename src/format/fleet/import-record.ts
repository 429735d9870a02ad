/** The record by which an import holds a state topic. `golden-vectors/backup.md` describes it. */
import { maxInt32 } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, integerIn, textIn } from './document.js'
import { isFedTopics, isSavedFeed, type SavedFeed, type SavedFeeds } from './feed-records.js'

export interface ImportRecord {
  /** The identity of the backup. */
  readonly file: string
  /** The count by which the import places keys. */
  readonly partitions: number
  /** A finished import keeps its record, because a replica that was away may miss a tombstone. */
  readonly isDone: boolean
  /** Set by a finished import. Old records lack this field. */
  readonly origin?: ImportOrigin | undefined
}

/** The fields of the backup from which the fleet's feeds learn where to begin. */
export interface ImportOrigin extends SavedFeeds {
  readonly fleet: string
  readonly startedAt: number
  readonly feeds: readonly SavedFeed[]
}

/** It lies in partition 0. Members take any key that begins with `/i` for that of an id record. */
export const importKey = '/backup'

export function encodeImportRecord({ file, partitions, isDone, origin }: ImportRecord): string {
  return JSON.stringify({ version: formatVersion, file, partitions, isDone, origin })
}

/** @throws `FORMAT` */
export function decodeImportRecord(bytes: Uint8Array): ImportRecord {
  const document = documentIn('import', bytes)
  const { isDone, origin } = document.fields
  const file = textIn(document, 'file')
  if (typeof isDone !== 'boolean') throw document.refusal('isDone', 'it is neither true nor false')
  return {
    file,
    partitions: integerIn(document, 'partitions', 1, maxInt32),
    isDone,
    ...(isOrigin(origin) && { origin }),
  }
}

function isOrigin(value: unknown): value is ImportOrigin {
  const { fleet, startedAt, feeds, fedTopics = {} } = Object(value)
  const hasFeeds = Array.isArray(feeds) && feeds.every(isSavedFeed) && isFedTopics(fedTopics)
  return typeof fleet === 'string' && typeof startedAt === 'number' && hasFeeds
}
