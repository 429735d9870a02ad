/** The notes and runs that were committed, as the bytes of the notes topic say them. */
import { parseRole } from '../../../../src/format/names.js'
import { decodeNotesKey } from '../../../../src/format/notes/key.js'
import { decodeNoteRow, decodeRunRow, type NoteRow, type RunRow } from '../../../../src/format/notes/rows.js'
import { notesPartitions, notesPlace } from '../../../../src/format/notes/topic.js'
import { LogCopy } from '../log-copy.js'
import { coordinationTopic } from '../names.js'
import { decided } from '../raw-lease.js'
import type { World } from '../world.js'
import { role } from './plan.js'

export interface NotesLog {
  readonly notes: readonly NoteRow[]
  /** `decidedAt` is the true time of the commit marker. */
  readonly runs: readonly (RunRow & { readonly decidedAt: number })[]
  /** How many notes and runs no tombstone has removed. */
  readonly kept: number
}

export function notesLogOf({ cluster, brokerClocks }: World): NotesLog {
  const { topic, partition } = notesPlace(coordinationTopic, parseRole(role))
  const copy = new LogCopy(cluster, brokerClocks, [{ topic, partitions: notesPartitions }])
  copy.gather()
  const notes: NoteRow[] = []
  const runs: NotesLog['runs'][number][] = []
  const kept = new Set<number | 'note'>()
  for (const { batch, marker } of decided(copy.of(topic, partition))) {
    if (marker?.control !== 'commit') continue
    for (const record of batch.records) {
      const key = decodeNotesKey(record.key ?? new Uint8Array())
      if (key === undefined || key.kind === 'due') continue
      const place = key.kind === 'run' ? key.slot : 'note'
      if (record.value === null) {
        kept.delete(place)
        continue
      }
      kept.add(place)
      if (key.kind === 'note') notes.push(decodeNoteRow(record.value))
      else runs.push({ ...decodeRunRow(record.value), decidedAt: Number(marker.maxTimestamp) })
    }
  }
  return { notes, runs, kept: kept.size }
}

/** The last row of each run, oldest first. */
export function lastRows({ runs }: NotesLog): readonly RunRow[] {
  return [...new Map(runs.map((run) => [run.number, run])).values()]
}
