/** Checks this library against the vectors of messages and of named timers. */

import { Inbox } from '../../../fleet/durable/store/inbox.js'
import { KeyHashTable } from '../../../fleet/durable/store/key-hash-table.js'
import {
  type Attempts,
  attemptsIn,
  attemptsOf,
  type CallSubject,
  callDigestOf,
  decodeAttempts,
  encodeAttempts,
  encodeAttemptsKey,
  encodeCountsKey,
  noAttempts,
  parseAttemptsKey,
} from '../../../format/fleet/attempts.js'
import { type Command, decodeCommand, encodeCommand, type Release } from '../../../format/fleet/command.js'
import { isMessageOrDiscard, keyKind } from '../../../format/fleet/key-kind.js'
import {
  decodeMessageValue,
  discardValue,
  encodeDiscardKey,
  encodeMessageKey,
  encodeMessageValue,
  entityBytesOf,
  parseMessageKey,
} from '../../../format/fleet/message.js'
import { type EntityName, parseEntityName, parseFleetName } from '../../../format/fleet/names.js'
import { decodeStateHeader, shapeIn, stateHeaderFor } from '../../../format/fleet/state.js'
import {
  decodeTimers,
  encodeTimers,
  entityBytesOfTimers,
  keyOfTimer,
  outlineOfTimers,
  parseTimersKey,
  type StoredTimer,
  timersKey,
} from '../../../format/fleet/timers.js'
import {
  covers,
  decodeWatermark,
  encodeWatermark,
  type Watermark,
  watermarkIn,
  watermarkKey,
} from '../../../format/fleet/watermark.js'
import { keyPartition } from '../../../format/partition.js'
import { bothWays, type Checks, type Fields, refuses, same, unhex } from './check.js'
import { checkMessageLog, checkTimerLog, settledRecord } from './logs.js'

const fleet = parseFleetName('accounts')

type Placed = Fields<'key', 'partitions' | 'partition'> & { readonly entity: EntityName }
type Timers = { readonly timers: readonly StoredTimer[]; readonly text: string }

type TextAt = { readonly offset: number; readonly text: string } | null

export const messageChecks: Checks = {
  keys({ kind, afterMs, id, entity, key, partitions, partition }: Placed & Fields<'kind' | 'afterMs' | 'id'>) {
    const [isDiscard, bytes] = [kind === 'discard', Buffer.from(key)]
    const fields = { afterMs: Number(afterMs), id, entity, isDiscard }
    bothWays(isDiscard ? encodeDiscardKey : encodeMessageKey, (given) => parseMessageKey(fleet, given), fields, key)
    same([isMessageOrDiscard(keyKind(bytes)), keyPartition(entityBytesOf(bytes), partitions)], [true, partition])
  },
  ignored: ({ hex }: Fields<'hex'>) => same(parseMessageKey(fleet, unhex(hex)), undefined),
  values: ({ body, text }: Fields<'body' | 'text'>) =>
    same([encodeMessageValue(body), decodeMessageValue(Buffer.from(text))], [text, JSON.parse(body)]),
  accepted: ({ body, text }: Fields<'body' | 'text'>) => same(decodeMessageValue(Buffer.from(text)), JSON.parse(body)),
  invalid: (vector: Fields<'hex' | 'part'>) => refuses(decodeMessageValue, unhex(vector.hex), vector),
  requests: ({ text }: Fields<'text'>) => same(discardValue, text),
  times({ appendTime, dueAt, ...vector }: Fields<'key' | 'appendTime' | 'dueAt'>) {
    const [key, offsets] = [Buffer.from(vector.key), new KeyHashTable(1)]
    const sources = { offsets: () => offsets, openBatches: () => [], settled: async () => {}, isReplaced: () => false }
    const inbox = new Inbox({ fleet, partition: 0, partitionCount: 1, changed() {}, misplaced() {}, ...sources })
    offsets.set(key, 7)
    inbox.take(key, settledRecord(7, key, key, BigInt(appendTime)), undefined)
    same([[...inbox.admitDue(Number(dueAt) - 1)], [...inbox.admitDue(Number(dueAt))]], [[], ['acme']])
  },
  logs: checkMessageLog,
  attempts({ key, fields, text }: Fields<'key' | 'text'> & { fields: Attempts }) {
    const message = { afterMs: 600_000, id: 'a', entity: parseEntityName(fleet, 'eu/acme') }
    bothWays(encodeAttemptsKey, (bytes) => parseAttemptsKey(fleet, bytes), message, key)
    same(parseMessageKey(fleet, Buffer.from(key)), undefined)
    bothWays(encodeAttempts, decodeAttempts, fields, text)
  },
  invalidPolicies: ({ text }: Fields<'text'>) => same(attemptsIn(Buffer.from(text)), noAttempts),
  callKeys({ id, count, key, ...call }: CallSubject & Fields<'key', 'count'>) {
    same(`${callDigestOf({ ...call, fleet, id: id ?? undefined })}.${count}`, key)
  },
  journals: ({ now, fields, text }: Fields<'text', 'now'> & { fields: Attempts }) =>
    bothWays((given) => encodeAttempts(given, now), decodeAttempts, fields, text),
  invalidJournals: ({ text }: Fields<'text'>) => same(attemptsIn(Buffer.from(text)), noAttempts),
  counts({
    key,
    attempts,
    counts,
    fields,
  }: Fields<'key'> & Record<'attempts' | 'counts', TextAt> & { fields: Attempts }) {
    const message = { afterMs: 600_000, id: 'a', entity: parseEntityName(fleet, 'eu/acme') }
    bothWays(encodeCountsKey, (bytes) => parseAttemptsKey(fleet, bytes), message, key)
    const recordOf = (one: TextAt) => (one ? { offset: BigInt(one.offset), value: Buffer.from(one.text) } : undefined)
    same(attemptsOf(recordOf(attempts), recordOf(counts)), fields)
  },
  releases: ({ innerCalls, text }: Fields<'text'> & { innerCalls: Release }) =>
    bothWays<Command>(encodeCommand, decodeCommand, { kind: 'retry', innerCalls }, text),
  marks({ key, fields, text }: Fields<'key' | 'text'> & { fields: Watermark }) {
    same(watermarkKey, key)
    bothWays(encodeWatermark, decodeWatermark, fields, text)
  },
  invalidMarks: (vector: Fields<'text' | 'part'>) => refuses(decodeWatermark, vector.text, vector),
  stops(vector: Fields<'text' | 'markOffset' | 'topicId' | 'offset' | 'dueAt'> & { isStopped: boolean }) {
    const watermark = watermarkIn(
      { value: Buffer.from(vector.text), offset: BigInt(vector.markOffset) },
      vector.topicId,
    )
    same(covers(watermark, { offset: Number(vector.offset), dueAt: Number(vector.dueAt) }), vector.isStopped)
  },
}

export const timerChecks: Checks = {
  keys({ entity, key, partitions, partition, discard, attempts }: Placed & Fields<'discard' | 'attempts'>) {
    const timer = keyOfTimer(entity, 'a1')
    bothWays(timersKey, (bytes) => parseTimersKey(fleet, bytes), entity, key)
    bothWays(encodeDiscardKey, (bytes) => parseMessageKey(fleet, bytes), { ...timer, isDiscard: true }, discard)
    bothWays(encodeAttemptsKey, (bytes) => parseAttemptsKey(fleet, bytes), timer, attempts)
    same(parseMessageKey(fleet, Buffer.from(discard.replace('/d/', '/m/'))), undefined)
    same(keyPartition(entityBytesOfTimers(Buffer.from(key)), partitions), partition)
  },
  ignored: ({ hex }: Fields<'hex'>) => same(parseTimersKey(fleet, unhex(hex)), undefined),
  values(vector: Timers) {
    same(encodeTimers(vector.timers), vector.text)
    checkReadTimers(vector)
  },
  accepted: checkReadTimers,
  invalid: (vector: Fields<'text' | 'part'>) => refuses(decodeTimers, vector.text, vector),
  logs: checkTimerLog,
  shapes({ shape, text, withIds }: Fields<'text' | 'withIds', 'shape'>) {
    const header = { shape, first: 1, next: 3, ids: [{ id: 'a', ageMs: 0, answer: undefined }] }
    same(stateHeaderFor({ shape, first: 0, next: 0, ids: [], clocks: { member: 1, broker: 1 } }), text)
    same(
      [stateHeaderFor(header), decodeStateHeader(Buffer.from(withIds)), shapeIn(Buffer.from(text))],
      [withIds, header, shape],
    )
  },
  invalidShapes: (vector: Fields<'text' | 'part'>) => refuses(shapeIn, vector.text, vector),
}

function checkReadTimers({ timers, text }: Timers): void {
  same(decodeTimers(Buffer.from(text)), timers)
  same(outlineOfTimers(Buffer.from(text), 7), { count: timers.length, dueAt: timers[0]?.dueAt })
}
