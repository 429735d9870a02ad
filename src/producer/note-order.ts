/**
 * Recognises a cursor whose events overtake each other, as in an async listener that awaits something before `send`.
 *
 * A note is the user's own text, which need not be a cursor, so such a leader only gets a warning. A countdown, or a
 * page number that begins anew, falls too. So only a fall counts that is followed by a new highest note.
 */

/** A job that stores its due time leaps once for each old run that is repeated by hand. */
const leapsToWarn = 3

/** The order of a term's notes. Notes that are not numbers do not count. */
export interface NoteOrder {
  /** The newest note. */
  readonly last: number
  /** The highest note so far. */
  readonly highest: number
  /** How often a new highest note has come right after a lower one than the highest. */
  readonly leaps: number
}

export const noNotes: NoteOrder = { last: 0, highest: 0, leaps: 0 }

export function orderAfter(order: NoteOrder, note: string): NoteOrder {
  const { last, highest, leaps } = order
  const next = Number(note)
  if (Number.isNaN(next)) return order
  return { last: next, highest: Math.max(highest, next), leaps: last < highest && next > highest ? leaps + 1 : leaps }
}

export function isDisordered({ leaps }: NoteOrder): boolean {
  return leaps >= leapsToWarn
}

export function disorderWarning(role: string): string {
  return `The checkpoints of '${role}' go back and forth. If they are a cursor that does not begin anew on purpose, the next leader skips or repeats events. Call send in the order of the events: await nothing before it in a listener, or handle the events one at a time with for await`
}
