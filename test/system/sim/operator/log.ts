/** The orders, acknowledgements and runs that were committed, as the bytes of the notes topic say them. */
import { decodeNotesKey } from '../../../../src/format/notes/key.js'
import { type AckRow, decodeAckRow, decodeOrdersRow, type OrdersRow } from '../../../../src/format/notes/orders.js'
import { decodeRunRow, type RunRow } from '../../../../src/format/notes/rows.js'
import { notesPartitions } from '../../../../src/format/notes/topic.js'
import { LogCopy } from '../log-copy.js'
import { decided } from '../raw-lease.js'
import { notes } from './mishaps.js'
import type { JobCall, OrderCall, Stage } from './plan.js'

/** The offset and the true time of a commit marker. */
export interface Commit {
  readonly offset: bigint
  readonly at: number
}

export interface StoredOrder extends OrdersRow, Commit {
  /** The call that has written the row. */
  readonly call: OrderCall | undefined
}

/** An attempt or a skipped stretch, with the commit of its first row and the fields of its last. */
export interface Entry extends RunRow, Commit {
  /** Absent if the job was never called for it. */
  readonly call: JobCall | undefined
  /** If a leader has dropped its retry: the time of that commit, or the retry's own if that is later. */
  readonly droppedAt?: number | undefined
}

export interface JobLog {
  readonly orders: readonly StoredOrder[]
  readonly acks: readonly (AckRow & Commit)[]
  readonly attempts: readonly Entry[]
  readonly skipped: readonly Entry[]
}

export function jobLogOf({ world, orders: calls, jobCalls }: Stage): JobLog {
  const copy = new LogCopy(world.cluster, world.brokerClocks, [{ topic: notes.topic, partitions: notesPartitions }])
  copy.gather()
  const orders: StoredOrder[] = []
  const acks: (AckRow & Commit)[] = []
  const entries = new Map<string, Entry>()
  let lastOrder: Uint8Array = new Uint8Array()
  for (const { batch, marker } of decided(copy.of(notes.topic, notes.partition))) {
    if (marker?.control !== 'commit') continue
    const commit = { offset: marker.baseOffset, at: Number(marker.maxTimestamp) }
    for (const { key, value } of batch.records) {
      if (key === null || value === null || value.byteLength === 0) continue
      const kind = decodeNotesKey(key)?.kind
      if (kind === 'ack') acks.push({ ...decodeAckRow(value), ...commit })
      // Each operator first writes the row as it was.
      if (kind === 'orders' && Buffer.compare(lastOrder, value) !== 0) {
        lastOrder = value
        const row = decodeOrdersRow(value)
        const writtenAt = Number(batch.maxTimestamp) + 1
        const call = calls.findLast(({ operator, from }) => operator === row.memberId && from <= writtenAt)
        orders.push({ ...row, ...commit, call })
      }
      if (kind !== 'run') continue
      const row = decodeRunRow(value)
      // A row can change its number, so that does not identify it.
      const name = [row.term, row.dueAt, row.attempt, row.triggerId, row.beganAt].join(' ')
      const before = entries.get(name)
      const { offset, at } = before ?? commit
      const isDropped = before?.outcome === 'failed' && before.retryAt !== undefined && row.retryAt === undefined
      const droppedAt = isDropped ? Math.max(commit.at, before.retryAt) : before?.droppedAt
      entries.set(name, { ...row, offset, at, droppedAt, call: undefined })
    }
  }
  const unmatched = new Set(jobCalls)
  const attempts = [...entries.values()]
    .filter(({ outcome }) => outcome !== 'skipped')
    .map((entry): Entry => {
      const call = [...unmatched].find(
        ({ term, dueAt, attempt, at }) =>
          term === entry.term && dueAt === entry.dueAt && attempt === entry.attempt && at + 1 >= entry.at,
      )
      if (call !== undefined) unmatched.delete(call)
      return { ...entry, call }
    })
  return { orders, acks, attempts, skipped: [...entries.values()].filter(({ outcome }) => outcome === 'skipped') }
}
