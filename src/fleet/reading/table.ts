/** Folds the records of a partition into the newest value of each key. */
import { coordinationError } from '../../base/errors.js'
import type { ReadRecord } from './messages.js'

/** @throws `FORMAT` if a key in the result is not UTF-8, because two such keys could decode to the same string. */
export async function tableOf(
  batches: AsyncIterable<readonly ReadRecord[]>,
  partitionName: string,
): Promise<Map<string, Buffer>> {
  const byText = new Map<string, Buffer>()
  const byHex = new Map<string, Buffer>()
  for await (const records of batches) {
    for (const { key, value } of records) {
      if (key === null) continue
      const bytes = Buffer.from(key)
      const text = bytes.toString()
      const [table, name] = bytes.equals(Buffer.from(text)) ? [byText, text] : [byHex, bytes.toString('hex')]
      table.delete(name)
      // Copy the value, because a slice would keep its whole batch in memory.
      if (value !== null) table.set(name, Buffer.from(value))
    }
  }
  const [hex] = byHex.keys()
  if (hex === undefined) return byText
  const message = `The key 0x${hex} in ${partitionName} is not UTF-8; write the keys of a table as text, and delete this one`
  throw coordinationError('FORMAT', message, { part: 'key', offset: 0 })
}
