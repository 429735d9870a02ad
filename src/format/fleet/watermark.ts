/**
 * The message watermark of a state partition, below which no message is pending. The format is in
 * `golden-vectors/messages.md`.
 *
 * Compaction removes the tombstones of messages, so a replica that was away may never get them. Compaction keeps the
 * newest watermark, so the replica does get that.
 */
import { utf8 } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, integerIn, isWithin, textIn } from './document.js'

/** Each message below `offset` that was due before `dueAt` is received or discarded, unless `except` has its offset. */
export interface Watermark {
  /** In 32 hex digits. A copy of the topic has other offsets, so the watermark does not apply there. */
  readonly topicId: string
  readonly offset: number
  /** In ms since 1970, on the brokers' clock. */
  readonly dueAt: number
  readonly except: readonly number[]
}

export const watermarkKey = '/received'
export const watermarkKeyBytes: Uint8Array = utf8(watermarkKey)
export const maxExceptions = 1_000

export function covers(
  watermark: Watermark | undefined,
  { offset, dueAt }: Pick<Watermark, 'offset' | 'dueAt'>,
): boolean {
  return (
    watermark !== undefined &&
    offset < watermark.offset &&
    dueAt < watermark.dueAt &&
    !watermark.except.includes(offset)
  )
}

export function encodeWatermark({ topicId, offset, dueAt, except }: Watermark): string {
  return JSON.stringify({ version: formatVersion, topicId, offset, dueAt, except })
}

/** @throws `FORMAT` */
export function decodeWatermark(bytes: Uint8Array): Watermark {
  const document = documentIn('mark', bytes)
  const { except } = document.fields
  const topicId = textIn(document, 'topicId')
  const offset = integerIn(document, 'offset')
  const dueAt = integerIn(document, 'dueAt')
  if (!Array.isArray(except) || except.length > maxExceptions || !except.every((one) => isWithin(one, 0, offset - 1))) {
    throw document.refusal('except', `it is not a list of at most ${maxExceptions} offsets below the watermark`)
  }
  return { topicId, offset, dueAt, except }
}

/** The record's watermark, if it applies to this topic. A doubtful one is ignored: it might stop a good message. */
export function watermarkIn(
  { value, offset }: { readonly value: Uint8Array | null; readonly offset: bigint },
  topicId: string | undefined,
): Watermark | undefined {
  try {
    const watermark = value === null ? undefined : decodeWatermark(value)
    return watermark !== undefined && watermark.topicId === topicId && watermark.offset <= offset
      ? watermark
      : undefined
  } catch {
    return undefined
  }
}
