/** The options of `read` and `table`, and their checks. */

import { badValueError } from '../base/config-errors.js'
import { coordinationError } from '../base/errors.js'
import {
  checkValue,
  type OptionCheck,
  type OptionChecks,
  type OptionTable,
  optionChecker,
} from '../base/option-checks.js'
import { aBoolean, aSignal, required, rule, unchecked, wholeNumber } from '../base/option-rules.js'
import { maxInt16, maxInt32 } from '../format/bytes.js'
import type { ReadPosition } from '../kafka/requests/source.js'
import { checkTopicName } from '../producer/records.js'
import { maxBatchMessages } from './fetch/read-budget.js'

/** Options of `table`. */
export interface TableOptions {
  /** The partitions to read. Default: all. */
  readonly partitions?: readonly number[] | undefined
  /** Cancels the read, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The first offset to read in a partition. */
export interface StartOffset {
  /** The topic that this offset is for. Default: each topic that is read. */
  readonly topic?: string | undefined
  /** The number of the partition that this offset is for. */
  readonly partition: number
  /** The offset of the first message to read, such as the `nextOffset` of an earlier batch. */
  readonly offset: string | bigint | number
}

/** Options of `read`. */
export interface ReadOptions extends TableOptions {
  /**
   * Where reading begins. Default `earliest`. A `Date`, or a number of ms since 1970, begins at the first message of
   * that time or later. A time and `latest` both begin before the messages of any transaction that is still open. With
   * a list of offsets, partitions that are not listed or are added later begin at their oldest message.
   */
  // biome-ignore lint/style/noRestrictedGlobals: only the type is used, and no clock is read.
  readonly from?: 'earliest' | 'latest' | Date | number | readonly StartOffset[] | undefined
  /**
   * With `end`, the loop stops at the end that each partition had when `read` was called. Default: the loop waits for
   * more messages.
   */
  readonly until?: 'end' | undefined
  /**
   * The maximum number of messages in one batch. The default and the upper limit are 5000, and a greater value causes a
   * warning. Batches are smaller if the client reads many partitions.
   *
   * Without this option, a loop with a `groupId` or under `progressTimeoutMs` begins with one message, and fits each
   * batch to the speed of your handler.
   */
  readonly maxMessages?: number | undefined
}

/** Options of a `read` that resumes from the offsets of a consumer group. */
export interface GroupReadOptions extends Omit<ReadOptions, 'from'> {
  /** The consumer group whose offsets say where reading begins. */
  readonly groupId: string
  /**
   * Where to begin in partitions for which the group has no offset; default `earliest`. With `none`, such a partition
   * is a `CONFIG` error.
   */
  readonly from?: ReadOptions['from'] | 'none'
}

export type AnyReadOptions = Partial<GroupReadOptions> & { readonly acrossPartitions?: boolean | undefined }

/**
 * Where a partition without a stored offset begins. Undefined: at its oldest message, because the caller chose nothing.
 */
export type Start =
  | 'earliest'
  | 'latest'
  | 'none'
  | { readonly time: bigint }
  | (Pick<ReadPosition, 'offset'> & Partial<ReadPosition>)
  | undefined

/** The arguments of a reading, checked and copied. */
export interface ReadPlan {
  readonly topics: readonly string[]
  readonly partitions: readonly number[] | undefined
  readonly groupId: string | undefined
  readonly startOf: (topic: string, partition: number) => Start
  /** The partitions for which `from` has an offset. */
  readonly listed: readonly Omit<StartOffset, 'offset'>[]
  readonly stopsAtEnd: boolean
  readonly maxMessages: number
  readonly setsMaxMessages: boolean
  /** False for shards, whose messages promise that each header has a value. */
  readonly keepsNullHeaders: boolean
  readonly signal: AbortSignal | undefined
  /** Why an option is probably not what the caller meant. */
  readonly warning: string | undefined
}

/** Times in ms, from 1973 to 2286. Seconds lie below, and microseconds above. */
const likelyTimes = { from: 1e11, to: 1e13 }

interface ReadCalls {
  readonly 'client.table': TableOptions
  /** That of a leadership, and that of a shard, which takes no options. */
  readonly table: TableOptions
  readonly 'client.read': ReadOptions
  readonly 'leadership.read': AnyReadOptions
  readonly 'shard.read': Pick<GroupReadOptions, 'groupId' | 'from' | 'maxMessages'>
}

const maxMessages = wholeNumber(1, maxInt32)
const aGroupId = rule(
  `the name of the consumer group that keeps the offsets, 1 to ${maxInt16} bytes`,
  (value) => typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= maxInt16,
)
const ofTable: OptionTable<TableOptions> = {
  partitions: rule(
    'a list of numbers from 0, such as [0, 3]',
    (value) => Array.isArray(value) && value.length > 0 && value.every(isIndex),
  ),
  signal: aSignal,
}
const ofRead: OptionTable<ReadOptions> = {
  ...ofTable,
  from: unchecked,
  until: rule("'end', or nothing to keep reading", (value) => value === 'end'),
  maxMessages,
}
const checkOptionsOf: OptionChecks<ReadCalls> = {
  'client.table': optionChecker('client.table', ofTable),
  table: optionChecker('leadership.table', ofTable),
  'client.read': optionChecker('client.read', ofRead),
  'leadership.read': optionChecker('leadership.read', { ...ofRead, groupId: aGroupId, acrossPartitions: aBoolean }),
  'shard.read': optionChecker('shard.read', { groupId: required(aGroupId), from: unchecked, maxMessages }),
}

/** @throws `CONFIG` */
export function readPlanOf(
  call: keyof ReadCalls,
  given: string | readonly string[],
  options: AnyReadOptions = {},
): ReadPlan {
  const isTable = call === 'table' || call === 'client.table'
  const topics = typeof given === 'string' || isTable ? [given as string] : given
  if (!Array.isArray(topics) || topics.length === 0) {
    throw badValueError('topics', given, 'the name of a topic, or a list of names')
  }
  for (const topic of topics) checkTopicName(topic)
  if (options?.acrossPartitions === true && (call !== 'leadership.read' || options.groupId === undefined)) {
    const message = 'acrossPartitions works only in leadership.read with a groupId; use that, or leave the option out'
    throw coordinationError('CONFIG', message, { option: 'acrossPartitions' })
  }
  if (call === 'client.read' && (options?.groupId !== undefined || options?.from === 'none')) {
    const message =
      "client.read has no consumer group; for a groupId or from: 'none', use leadership.read or shard.read"
    throw coordinationError('CONFIG', message, { option: options.groupId === undefined ? 'from' : 'groupId' })
  }
  const check: OptionCheck<object> = checkOptionsOf[call]
  check<object>(options)
  const { groupId, from, until, partitions, signal } = options
  if (from === 'none') checkValue('groupId', groupId, aGroupId)
  return {
    topics: [...new Set(topics)],
    partitions: partitions && [...new Set(partitions)],
    groupId,
    startOf: startsOf(from, topics),
    listed: Array.isArray(from) ? from.map(({ topic, partition }: StartOffset) => ({ topic, partition })) : [],
    stopsAtEnd: until === 'end' || isTable,
    maxMessages: options.maxMessages ?? maxBatchMessages,
    setsMaxMessages: options.maxMessages !== undefined,
    keepsNullHeaders: call !== 'shard.read',
    signal,
    warning: typeof from === 'number' ? unlikelyTimeWarning(from) : undefined,
  }
}

function unlikelyTimeWarning(ms: number): string | undefined {
  if (ms === 0 || (ms >= likelyTimes.from && ms < likelyTimes.to)) return undefined
  const meaning = `The option from is ${ms}, which is taken as milliseconds since 1970`
  return ms < likelyTimes.from
    ? `${meaning} and so lies before 1974: reading probably begins at the oldest message. Multiply seconds by 1000. To begin at an offset, give read() a list of { partition, offset }`
    : `${meaning} and so lies after 2285: reading probably skips all stored messages. Divide microseconds by 1000`
}

function isIndex(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

function startsOf(from: GroupReadOptions['from'], topics: readonly string[]): ReadPlan['startOf'] {
  if (from === undefined || from === 'earliest' || from === 'latest' || from === 'none') return () => from
  if (Array.isArray(from)) {
    const offsets = new Map(from.map((start: StartOffset, index) => startOffsetOf(start, `from[${index}]`, topics)))
    return (topic, partition) => {
      const offset = offsets.get(`${topic} ${partition}`) ?? offsets.get(` ${partition}`)
      return offset === undefined ? 'earliest' : { offset }
    }
  }
  const ms = typeof from === 'object' && from !== null && 'getTime' in from ? from.getTime() : from
  if (typeof ms === 'number' && isIndex(Math.floor(ms))) return () => ({ time: BigInt(Math.ceil(ms)) })
  throw badValueError(
    'from',
    from,
    "'earliest', 'latest', a Date, milliseconds since 1970, or a list of { partition, offset }",
  )
}

function startOffsetOf(start: StartOffset, name: string, topics: readonly string[]): readonly [string, bigint] {
  if (typeof start !== 'object' || start === null) throw badValueError(name, start, '{ partition, offset }')
  const { topic, partition, offset } = start
  if (topic !== undefined && !topics.includes(topic)) throw badValueError(`${name}.topic`, topic, topics.join(' or '))
  if (!isIndex(partition)) throw badValueError(`${name}.partition`, partition, 'a whole number from 0')
  if (!/^\d{1,18}$/.test(String(offset))) throw badValueError(`${name}.offset`, offset, 'a whole number from 0')
  return [`${topic ?? ''} ${partition}`, BigInt(offset)]
}
