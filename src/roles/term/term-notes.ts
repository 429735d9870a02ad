/**
 * A leader's reads and writes of its role's rows in the notes topic.
 *
 * The mint of a term is answered only after the last transaction of the term before has its markers. So a read to the end has all that earlier
 * leaders committed, and they can add nothing. Rows of theirs that are still open have lost their marker.
 */
import { wallNow } from '../../base/runtime.js'
import type { Role } from '../../format/names.js'
import { encodeNotesKey, type NotesKey, runSlots } from '../../format/notes/key.js'
import { encodeNoteRow } from '../../format/notes/rows.js'
import { notesPartitions, notesTopic } from '../../format/notes/topic.js'
import { rolePartition } from '../../format/partition.js'
import { recordBytes } from '../../kafka/requests/batches.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { Transaction } from '../../kafka/requests/transaction.js'
import type { PreparedCall } from '../../producer/send-call.js'
import type { Services } from '../../services/services.js'
import type { RoleRows } from '../../topics/notes-view.js'
import type { WonTerm } from './won-term.js'

/** A null value removes the row. */
export type NotesRecord = readonly [key: NotesKey, value: Uint8Array | null]

export interface TermNotes {
  read(): Promise<RoleRows>
  /** Commits the records in one transaction, and reads them back: a commit is answered before readers can see it. */
  write(records: readonly NotesRecord[]): Promise<RoleRows>
  /** Resolves with whether the role had a row. */
  forget(): Promise<boolean>
}

interface NotesWriter {
  transact<T>(fill: (transaction: Transaction, deadline: Deadline) => Promise<T>): Promise<T>
  /** The offset of the last record that the term has committed to the role's partition. */
  lastOffset(): bigint | undefined
  /** Settles with the last `send` that has a note, which may wait outside the lane. */
  readonly lastSend: Promise<unknown> | undefined
}

export function notesPlace(coordinationTopic: string, role: Role): { topic: string; partition: number } {
  return { topic: notesTopic(coordinationTopic), partition: rolePartition(role, notesPartitions) }
}

/** The call with the role's note among its own records. @throws `CONFIG` for a text that no note can hold. */
export function withNote(
  { runtime, settings }: Services,
  { role, term }: WonTerm,
  call: PreparedCall,
  text: string,
): PreparedCall {
  const { topic, partition } = notesPlace(settings.topic, role)
  const value = encodeNoteRow({ memberId: settings.memberId, term, text })
  const record = { key: encodeNotesKey({ kind: 'note', role }), value, headers: [], timestamp: wallNow(runtime) }
  const note = { topic, messages: [{ partition, ...record }], partitionsNamed: partition + 1 }
  return { ...call, own: [...call.own, note], hasNote: true, bytes: call.bytes + recordBytes(record) }
}

/** `signal` aborts when the term has ended. */
export function termNotes(
  { notes, runtime, settings, firstReads }: Services,
  { role, token }: WonTerm,
  writer: NotesWriter,
  signal: AbortSignal,
): TermNotes {
  const soon = (): Deadline =>
    firstReads.deadline(3 * settings.requestTimeoutMs, { answersUntil: Number.POSITIVE_INFINITY, signal })
  return {
    async read() {
      const table = await notes.open(role, signal)
      await table.readToEnd(soon())
      const unmarked = [...table.openRows()].findLast(
        ({ producerId, producerEpoch }) => producerId === token.producerId && producerEpoch < token.producerEpoch,
      )
      if (unmarked !== undefined) {
        // This term's next marker decides such rows. So it comes first, or the leader would act on rows that then change.
        const { topic, partition } = table
        await writer.transact((transaction, deadline) =>
          transaction.send([{ topic, partition, records: [] }], deadline),
        )
        await table.readMarker(token.producerId, unmarked.offset, soon())
      }
      // The commit of a `send` with a note is answered before its marker is in the log.
      const offset = writer.lastOffset()
      if (offset !== undefined) await table.readMarker(token.producerId, offset, soon())
      return notes.rowsOf(role)
    },
    async write(given) {
      const table = await notes.open(role, signal)
      if (writer.lastSend !== undefined) await writer.lastSend
      const { topic, partition } = table
      const timestamp = wallNow(runtime)
      const records = given.map(([key, value]) => ({ key: encodeNotesKey(key), value, headers: [], timestamp }))
      const offset = await writer.transact(async (transaction, deadline) => {
        await transaction.send([{ topic, partition, records }], deadline)
        return transaction.lastOffset(topic, partition)
      })
      if (offset !== undefined) await table.readMarker(token.producerId, offset, soon())
      return notes.rowsOf(role)
    },
    async forget() {
      const runs = Array.from({ length: runSlots }, (_, slot): NotesKey => ({ kind: 'run', role, slot }))
      const keys: readonly NotesKey[] = [{ kind: 'note', role }, { kind: 'due', role }, ...runs]
      const rows = await this.read()
      // Rows that cannot be decoded are not in `rows`, and must go too.
      await this.write(keys.map((key) => [key, null]))
      return [rows.note, rows.due, ...rows.runs].some((row) => row !== undefined)
    },
  }
}
