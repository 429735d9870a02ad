/** Finds state that a shard would write where `shard.table` does not look for it. Pure. */
import { coordinationError } from '../../base/errors.js'
import { keyPartition } from '../../format/partition.js'
import type { Sendable } from '../../index.js'

/**
 * The error for a message whose key would place it in another shard's partition of one of `tables`. A message without
 * a key is in no table, and malformed records are left for `send` to refuse.
 */
export function strayStateError(
  records: Sendable,
  tables: ReadonlySet<string>,
  { number, shards }: { readonly number: number; readonly shards: number },
): Error | undefined {
  for (const record of [records].flat()) {
    if (!tables.has(record?.topic) || !Array.isArray(record.messages)) continue
    for (const message of record.messages) {
      const key: unknown = typeof message?.key === 'string' ? Buffer.from(message.key) : message?.key
      if (!(key instanceof Uint8Array) || message.partition !== undefined) continue
      const partition = keyPartition(key, shards)
      if (partition === number) continue
      const text = `Shard ${number} read '${record.topic}' by table(), and the key of a message would put it in partition ${partition}, where the shard's next owner would not find it. Nothing was sent; give these messages partition: shard.number`
      return coordinationError('CONFIG', text, { option: 'partition' })
    }
  }
  return undefined
}
