/** A record of a user's topic as a line for people, and as JSON from which its bytes can be restored. */
import { isUtf8 } from 'node:buffer'
import { stampOf } from '../../client/internals.js'
import type { ReadMessage } from '../../index.js'
import { printable } from './printable.js'

export interface TopicRecord {
  readonly topic: string
  readonly partition: number
  readonly message: ReadMessage
}

export function recordJson({ topic, partition, message }: TopicRecord): object {
  const stamp = stampOf(message)
  return {
    topic,
    partition,
    offset: message.offset,
    timestamp: Number(message.timestamp),
    role: stamp?.role ?? null,
    term: stamp?.term ?? null,
    ...bytesJson('key', message.key),
    ...bytesJson('value', message.value),
    ...headersJson(message),
  }
}

/** A repeated header has a list of values. If one of them is not UTF-8, the whole list is in Base64. */
function headersJson({ headers }: ReadMessage): object {
  const [texts, others]: [[string, unknown][], [string, unknown][]] = [[], []]
  for (const [name, values = null] of Object.entries(headers)) {
    const isText = [values].flat().every((value) => value === null || isUtf8(value))
    const shown = (value: Buffer | null) => value?.toString(isText ? 'utf8' : 'base64') ?? null
    const entries = isText ? texts : others
    entries.push([name, Array.isArray(values) ? values.map(shown) : shown(values)])
  }
  return { headers: Object.fromEntries(texts), ...(others.length > 0 && { headersBase64: Object.fromEntries(others) }) }
}

export function recordLine({ partition, message }: TopicRecord): string {
  const stamp = stampOf(message)
  const writer = stamp === undefined ? 'unstamped' : `${printable(stamp.role)} term ${stamp.term}`
  return [`${partition}:${message.offset}`, writer, bytesText(message.key), bytesText(message.value)].join('\t')
}

export function bytesJson(field: 'key' | 'value' | 'state', bytes: Buffer | null): object {
  if (bytes === null || isUtf8(bytes)) return { [field]: bytes?.toString() ?? null }
  return { [`${field}Base64`]: bytes.toString('base64') }
}

/** `printable` doubles each backslash, so no text looks like `\N` or `\xff`. */
export function bytesText(bytes: Buffer | null): string {
  if (bytes === null) return '\\N'
  if (isUtf8(bytes)) return printable(bytes.toString())
  return bytes
    .toString('latin1')
    .replace(/[^ -~]|\\/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
}
