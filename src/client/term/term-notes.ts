/**
 * A leader's reads and writes of its role's rows in the notes topic.
 *
 * The mint of a term is answered only after the last transaction of the term before has its markers. So a read to the end has all that earlier
 * leaders committed, and they can add nothing.
 */
import { wallNow } from '../../base/runtime.js'
import type { Deadline } from '../../cluster/deadline.js'
import type { Transaction } from '../../cluster/transaction.js'
import { encodeNotesKey, type NotesKey, runSlots } from '../../format/notes/key.js'
import type { Services } from '../context/services.js'
import type { RoleRows } from '../logs/notes-view.js'
import type { WonTerm } from './won-term.js'

/** A null value removes the row. */
export type NotesRecord = readonly [key: NotesKey, value: Uint8Array | null]

export interface TermNotes {
  read(): Promise<RoleRows>
  /** Commits the records in one transaction, and reads them back: a commit is answered before readers can see it. */
  write(records: readonly NotesRecord[]): Promise<RoleRows>
  forget(): Promise<void>
}

type Transact = <T>(fill: (transaction: Transaction, deadline: Deadline) => Promise<T>) => Promise<T>

/** `signal` aborts when the term has ended. */
export function termNotes(
  { notes, runtime, settings }: Services,
  { role, token }: WonTerm,
  transact: Transact,
  signal: AbortSignal,
): TermNotes {
  const soon = (): Deadline => ({
    expiresAt: runtime.monotonicNow() + 3 * settings.requestTimeoutMs,
    answersUntil: Number.POSITIVE_INFINITY,
    signal,
  })
  return {
    async read() {
      await (await notes.open(role, signal)).readToEnd(soon())
      return notes.rowsOf(role)
    },
    async write(given) {
      const table = await notes.open(role, signal)
      const { topic, partition } = table
      const timestamp = wallNow(runtime)
      const records = given.map(([key, value]) => ({ key: encodeNotesKey(key), value, headers: [], timestamp }))
      const offset = await transact(async (transaction, deadline) => {
        await transaction.send([{ topic, partition, records }], deadline)
        return transaction.lastOffset(topic, partition)
      })
      if (offset !== undefined) await table.readMarker(token.producerId, offset, soon())
      return notes.rowsOf(role)
    },
    async forget() {
      const runs = Array.from({ length: runSlots }, (_, slot): NotesKey => ({ kind: 'run', role, slot }))
      const keys: readonly NotesKey[] = [{ kind: 'note', role }, { kind: 'due', role }, ...runs]
      await this.write(keys.map((key) => [key, null]))
    },
  }
}
