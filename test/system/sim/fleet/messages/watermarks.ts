/** Holds the watermarks in the raw state topic against its messages. It reads them without the library's code. */
import { type Committed, textOf } from '../ledger.js'
import type { FleetWorld } from '../world.js'
import { type LoggedMessage, loggedMessages, recordsIn } from './log.js'

export interface LoggedWatermark {
  readonly offset: number
  readonly dueAt: number
  readonly except: readonly number[]
  readonly record: Committed
}

export const watermarkKey = '/received'
const maxExceptions = 1_000

export function watermarksIn(world: FleetWorld, partition: number): readonly LoggedWatermark[] {
  const records = recordsIn(world, partition).filter(
    ({ key }) => key?.length === watermarkKey.length && textOf(key) === watermarkKey,
  )
  return records.map((record) => ({ ...JSON.parse(textOf(record.value)), record }))
}

export function isCovered(
  { record, dueAt }: Pick<LoggedMessage, 'record' | 'dueAt'>,
  watermark: LoggedWatermark | undefined,
): boolean {
  const offset = Number(record.offset)
  return (
    watermark !== undefined &&
    offset < watermark.offset &&
    dueAt < watermark.dueAt &&
    !watermark.except.includes(offset)
  )
}

/** The received messages that the newest watermark of their partition does not cover. */
export function uncoveredReceipts(world: FleetWorld): readonly LoggedMessage[] {
  const received = loggedMessages(world).filter(({ deletions }) => deletions[0]?.isDiscard === false)
  const newest = Array.from({ length: world.setting.statePartitions }, (_, partition) => {
    const watermark = watermarksIn(world, partition).at(-1)
    return isReplaced(world, partition, watermark) ? undefined : watermark
  })
  return received.filter((message) => !isCovered(message, newest[message.partition]))
}

export function wrongWatermarks(messages: readonly LoggedMessage[], world: FleetWorld): readonly string[] {
  return Array.from({ length: world.setting.statePartitions }, (_, partition) => {
    const own = messages.filter((message) => message.partition === partition)
    const watermarks = watermarksIn(world, partition)
    return watermarks.flatMap((watermark, index) => {
      const before = watermarks[index - 1]
      const flaw = flawOf(watermark, isReplaced(world, partition, before, watermark) ? undefined : before, own)
      world.counts.note(watermark.except.length > 0 ? 'mark: with exceptions' : 'mark: without exceptions')
      return flaw === undefined ? [] : [`the watermark at ${watermark.record.offset} of partition ${partition} ${flaw}`]
    })
  }).flat()
}

function flawOf(
  watermark: LoggedWatermark,
  before: LoggedWatermark | undefined,
  own: readonly LoggedMessage[],
): string | undefined {
  const isPending = ({ deletions: [first] }: LoggedMessage): boolean =>
    first === undefined || first.record.marker > watermark.record.offset
  const pending = own.find((message) => isCovered(message, watermark) && isPending(message))
  if (pending !== undefined) return `covers the pending letter ${pending.letter.number}`
  const released = own.find((message) => isCovered(message, before) && !isCovered(message, watermark))
  if (released !== undefined) return `no longer covers letter ${released.letter.number}`
  if (before !== undefined && (watermark.offset < before.offset || watermark.dueAt < before.dueAt)) return 'goes back'
  return watermark.except.length > maxExceptions ? `has ${watermark.except.length} exceptions` : undefined
}

/** Whether the watermark of another topic follows this one, before the next. */
function isReplaced(
  { history }: FleetWorld,
  partition: number,
  watermark?: LoggedWatermark,
  next?: LoggedWatermark,
): boolean {
  return history.foreignWatermarks.some(
    (foreign) =>
      foreign.partition === partition &&
      foreign.offset > (watermark?.record.offset ?? -1n) &&
      (next === undefined || foreign.offset < next.record.marker),
  )
}
