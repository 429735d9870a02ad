/**
 * The mark of a state partition, below which no message is pending. `golden-vectors/messages.md` describes it.
 *
 * Compaction removes the tombstones of messages, so a replica that was away may never get them. It does get the mark.
 */
import { utf8 } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, integerIn, isWithin, textIn } from './document.js'

/** Each message below `offset` that was due before `dueAt` is received or discarded, unless `except` has its offset. */
export interface Mark {
  /** In 32 hex digits. A copy of the topic has other offsets, so the mark says nothing there. */
  readonly topicId: string
  readonly offset: number
  /** In ms since 1970, on the brokers' clock. */
  readonly dueAt: number
  readonly except: readonly number[]
}

export const markKey = '/received'
export const markKeyBytes: Uint8Array = utf8(markKey)
export const maxExceptions = 1_000

export function covers(mark: Mark | undefined, { offset, dueAt }: Pick<Mark, 'offset' | 'dueAt'>): boolean {
  return mark !== undefined && offset < mark.offset && dueAt < mark.dueAt && !mark.except.includes(offset)
}

export function encodeMark({ topicId, offset, dueAt, except }: Mark): string {
  return JSON.stringify({ version: formatVersion, topicId, offset, dueAt, except })
}

/** @throws `FORMAT` */
export function decodeMark(bytes: Uint8Array): Mark {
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

/** The mark of a record, if it counts in this topic. A doubtful one does not, because it might stop a good message. */
export function markIn(
  { value, offset }: { readonly value: Uint8Array | null; readonly offset: bigint },
  topicId: string | undefined,
): Mark | undefined {
  try {
    const mark = value === null ? undefined : decodeMark(value)
    return mark !== undefined && mark.topicId === topicId && mark.offset <= offset ? mark : undefined
  } catch {
    return undefined
  }
}
