/** Holds the marks in the raw state topic against its messages. It reads them without the library's code. */
import { type Committed, textOf } from '../ledger.js'
import type { FleetWorld } from '../world.js'
import { type LoggedMessage, loggedMessages, recordsIn } from './log.js'

export interface LoggedMark {
  readonly offset: number
  readonly dueAt: number
  readonly except: readonly number[]
  readonly record: Committed
}

export const markKey = '/received'
const maxExceptions = 1_000

export function marksIn(world: FleetWorld, partition: number): readonly LoggedMark[] {
  const records = recordsIn(world, partition).filter(
    ({ key }) => key?.length === markKey.length && textOf(key) === markKey,
  )
  return records.map((record) => ({ ...JSON.parse(textOf(record.value)), record }))
}

export function isCovered(
  { record, dueAt }: Pick<LoggedMessage, 'record' | 'dueAt'>,
  mark: LoggedMark | undefined,
): boolean {
  const offset = Number(record.offset)
  return mark !== undefined && offset < mark.offset && dueAt < mark.dueAt && !mark.except.includes(offset)
}

/** The received messages that the newest mark of their partition does not cover. */
export function unmarkedReceipts(world: FleetWorld): readonly LoggedMessage[] {
  const received = loggedMessages(world).filter(({ deletions }) => deletions[0]?.isDiscard === false)
  const newest = Array.from({ length: world.setting.statePartitions }, (_, partition) => {
    const mark = marksIn(world, partition).at(-1)
    return isReplaced(world, partition, mark) ? undefined : mark
  })
  return received.filter((message) => !isCovered(message, newest[message.partition]))
}

export function wrongMarks(messages: readonly LoggedMessage[], world: FleetWorld): readonly string[] {
  return Array.from({ length: world.setting.statePartitions }, (_, partition) => {
    const own = messages.filter((message) => message.partition === partition)
    const marks = marksIn(world, partition)
    return marks.flatMap((mark, index) => {
      const before = marks[index - 1]
      const flaw = flawOf(mark, isReplaced(world, partition, before, mark) ? undefined : before, own)
      world.counts.note(mark.except.length > 0 ? 'mark: with exceptions' : 'mark: without exceptions')
      return flaw === undefined ? [] : [`the mark at ${mark.record.offset} of partition ${partition} ${flaw}`]
    })
  }).flat()
}

function flawOf(mark: LoggedMark, before: LoggedMark | undefined, own: readonly LoggedMessage[]): string | undefined {
  const isPending = ({ deletions: [first] }: LoggedMessage): boolean =>
    first === undefined || first.record.marker > mark.record.offset
  const pending = own.find((message) => isCovered(message, mark) && isPending(message))
  if (pending !== undefined) return `covers the pending letter ${pending.letter.number}`
  const released = own.find((message) => isCovered(message, before) && !isCovered(message, mark))
  if (released !== undefined) return `no longer covers letter ${released.letter.number}`
  if (before !== undefined && (mark.offset < before.offset || mark.dueAt < before.dueAt)) return 'goes back'
  return mark.except.length > maxExceptions ? `has ${mark.except.length} exceptions` : undefined
}

/** Whether the mark of another topic follows this one, before the next. */
function isReplaced({ history }: FleetWorld, partition: number, mark?: LoggedMark, next?: LoggedMark): boolean {
  return history.foreignMarks.some(
    (foreign) =>
      foreign.partition === partition &&
      foreign.offset > (mark?.record.offset ?? -1n) &&
      (next === undefined || foreign.offset < next.record.marker),
  )
}
