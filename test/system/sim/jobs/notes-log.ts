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
  const kept = new Map<number | 'note', { readonly value: Uint8Array; readonly epoch: number; isHidden: boolean }>()
  for (const { batch, marker } of decided(copy.of(topic, partition))) {
    for (const record of batch.records) {
      const key = decodeNotesKey(record.key ?? new Uint8Array())
      if (key === undefined || key.kind === 'due') continue
      const place = key.kind === 'run' ? key.slot : 'note'
      const last = kept.get(place)
      if (marker?.control !== 'commit') {
        if (last !== undefined) last.isHidden = true
        continue
      }
      if (record.value === null || record.value.byteLength === 0) {
        kept.delete(place)
        continue
      }
      kept.set(place, { value: record.value, epoch: batch.producerEpoch, isHidden: false })
      // A leader may repeat a key's newest row after an aborted one, or once in a later term. That stores nothing new.
      const mayRepeat = last !== undefined && (last.isHidden || last.epoch < batch.producerEpoch)
      if (mayRepeat && Buffer.compare(last.value, record.value) === 0) continue
      if (key.kind === 'note') notes.push(decodeNoteRow(record.value))
      else runs.push({ ...decodeRunRow(record.value), decidedAt: Number(marker.maxTimestamp) })
    }
  }
  return { notes, runs, kept: kept.size }
}

/** After so many crashes, a run is given up as `failed`. */
export const crashLimit = 5

/**
 * Whether `run` and enough attempts before it were left running by their own terms. Only a later term has ended those, as
 * after a crash.
 */
export function hasCrashedOut({ runs }: NotesLog, run: RunRow): boolean {
  const unended = runs.filter(
    ({ dueAt, attempt, outcome, endedAt }) =>
      dueAt === run.dueAt && attempt <= run.attempt && outcome === 'interrupted' && endedAt === undefined,
  )
  const attempts = new Set(unended.map(({ attempt }) => attempt))
  return attempts.has(run.attempt) && attempts.size >= crashLimit
}

/** The last row of each run, oldest first. */
export function lastRows({ runs }: NotesLog): readonly RunRow[] {
  return [...new Map(runs.map((run) => [run.number, run])).values()]
}
