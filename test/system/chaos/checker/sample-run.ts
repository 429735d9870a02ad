/**
 * A small clean run for tests to doctor. Member a leads a role and owns a shard, and is killed at 20. Member b takes both over.
 *
 * Each record's offset is also its time, and names it among all topics.
 */
import { WireWriter } from '../../../support/wire.js'
import { walletFleet, walletTopics } from '../wallets/workload.js'
import { fleetName, topics } from '../workload.js'
import type { Entry, Evidence, Followed, LogRecord } from './evidence.js'
import { wallet, walletJournal, walletRecords } from './sample-wallets.js'

export const tokens = {
  memberA: '1:0',
  memberB: '2:0',
  roleA: '3:0',
  roleB: '3:2',
  walletsA: '4:0',
  walletsB: '5:0',
} as const

const version = (number = 0): WireWriter => new WireWriter().int16(number)
const text = (bytes: WireWriter | string): string =>
  typeof bytes === 'string' ? bytes : bytes.toBuffer().toString('latin1')

function record(
  topic: string,
  offset: number,
  token: string,
  key: WireWriter | string,
  value: WireWriter | string,
): LogRecord {
  return { topic, partition: 0, offset, at: offset, token, key: text(key), value: text(value), outcome: 'committed' }
}

function lease(offset: number, token: string, role: string, member: string): LogRecord {
  return record(
    topics.coordination,
    offset,
    token,
    version().int16(1).string(role).string(''),
    version().string(member),
  )
}

export function notice(offset: number, role: string, member: string, term: number): LogRecord {
  const key = version().int16(0).string(role).string(member)
  return { ...record(topics.coordination, offset, '-1:-1', key, ''), exitedHeader: `${term}` }
}

function memberRow(
  offset: number,
  token: string,
  member: string,
  value: WireWriter | '',
  fleet = fleetName,
): LogRecord {
  return record(topics.fleet, offset, token, version().int16(0).string(fleet).string(member), value)
}

export function shardRow(offset: number, token: string, owner: string, session: bigint, term?: bigint): LogRecord {
  return entityRow(fleetName, 'shard', offset, token, owner, session, term)
}

export function partitionRow(offset: number, token: string, owner: string, session: bigint, term?: bigint): LogRecord {
  return entityRow(walletFleet, '/@state/0', offset, token, owner, session, term)
}

function entityRow(
  fleet: string,
  name: string,
  ...[offset, token, owner, session, term]: Parameters<typeof shardRow>
): LogRecord {
  const row = version().string(owner).int64(session).int64(0n)
  const tagged = term === undefined ? row.int16(0) : row.int16(1).int16(4).int16(8).int64(term)
  return record(topics.fleet, offset, token, version().int16(1).string(fleet).string(name), tagged)
}

export function commit(offset: number, next: bigint): LogRecord {
  return record(
    topics.offsets,
    offset,
    '',
    version(1).string('group').string(topics.events).int32(0),
    version(3).int64(next),
  )
}

export function event(offset: number, token: string, term: number, id: string): LogRecord {
  return { ...record(topics.events, offset, token, 'role', JSON.stringify({ id, inputs: [] })), termHeader: `${term}` }
}

export function result(offset: number, token: string, term: number, id: string, inputs: number[]): LogRecord {
  return { ...record(topics.results, offset, token, 'shard', JSON.stringify({ id, inputs })), termHeader: `${term}` }
}

export function watched(stream: string, owner: string, term: number, state = 'held'): Entry {
  return { event: 'watched', process: 'watcher', at: term, stream, owner, term, state }
}

function written(process: string, id: string, stream: string, at: number, code?: string): Entry[] {
  return [
    { event: 'tried', process, at, id, stream },
    code === undefined
      ? { event: 'acknowledged', process, at, id, offset: at }
      : { event: 'rejected', process, at, id, code },
  ]
}

export const sampleRun: Evidence = {
  minutes: 1,
  seed: 1,
  leaseMs: 15_000,
  wallets: [wallet],
  consumed: walletRecords,
  transactionVersion: 2,
  hasEagerCleaner: false,
  placement: 'count',
  hasOnlyWallets: false,
  hasTransfers: false,
  hasCalls: false,
  followed: [],
  healedAt: 25,
  readAt: 100_000,
  streams: [
    { name: 'role', kind: 'role' },
    { name: 'shard', kind: 'shard', input: { group: 'group', topic: topics.events, partition: 0 } },
  ],
  records: [
    lease(1, tokens.memberA, `${fleetName}/a`, 'a'),
    lease(2, tokens.memberB, `${fleetName}/b`, 'b'),
    memberRow(3, tokens.memberA, 'a', version().int64(-1n)),
    memberRow(4, tokens.memberB, 'b', version().int64(-1n)),
    lease(5, tokens.roleA, 'role', 'a'),
    shardRow(6, tokens.memberA, 'a', 3n),
    { ...lease(7, tokens.roleA, 'role', 'a'), termHeader: '5' },
    memberRow(8, tokens.memberA, 'a', version().int64(3n)),
    shardRow(9, tokens.memberA, 'a', 3n, 6n),
    event(10, tokens.roleA, 5, 'first'),
    result(11, tokens.memberA, 6, 'first result', [10]),
    commit(12, 11n),
    event(13, tokens.roleA, 5, 'in doubt'),
    { ...event(14, tokens.roleA, 5, 'refused'), outcome: 'aborted' },
    lease(30, tokens.roleB, 'role', 'b'),
    memberRow(31, '1:2', 'a', ''),
    shardRow(32, tokens.memberB, 'b', 4n),
    event(40, tokens.roleB, 30, 'second'),
    result(41, tokens.memberB, 32, 'second result', [13, 40]),
    commit(42, 42n),
  ],
  journal: [
    ...written('a', 'first', 'role', 10),
    ...written('a', 'first result', 'shard', 11),
    ...written('a', 'in doubt', 'role', 13, 'COMMIT_UNKNOWN'),
    ...written('a', 'refused', 'role', 14, 'FENCED'),
    { event: 'tried', process: 'a', at: 19, id: 'cut off', stream: 'role' },
    { event: 'fault', process: 'run', kind: 'kill member', member: 'a', beganAt: 20, at: 25 },
    ...written('b', 'second', 'role', 40),
    ...written('b', 'second result', 'shard', 41),
    ...walletJournal,
    watched('role', 'b', 30),
    watched('shard', 'b', 32),
  ],
}

export function stored(offset: number, token: string, term: number | '', key: string = wallet, version = 1): Followed {
  const value = JSON.stringify({ balance: 0, version })
  return {
    topic: walletTopics.state,
    partition: 0,
    offset: `${offset}`,
    at: offset,
    key,
    value,
    term: `${term}`,
    token,
  }
}

/** The sample run with wallets by partition. Member a hands their partition to b at 70, and both live on. */
export const partitionRun: Evidence = {
  ...sampleRun,
  placement: 'partition',
  records: [
    ...sampleRun.records,
    lease(60, tokens.walletsA, `${walletFleet}/a`, 'a'),
    lease(61, tokens.walletsB, `${walletFleet}/b`, 'b'),
    memberRow(62, tokens.walletsA, 'a', version().int64(-1n), walletFleet),
    memberRow(63, tokens.walletsB, 'b', version().int64(-1n), walletFleet),
    partitionRow(64, tokens.walletsA, 'a', 62n),
    partitionRow(70, tokens.walletsA, 'b', 63n),
  ],
  followed: [
    stored(58, '', '', '/placement'),
    stored(59, '', '', '/partitions'),
    stored(65, tokens.walletsA, 64),
    { ...stored(66, tokens.walletsA, 64), topic: walletTopics.ledger, partition: 2 },
    stored(71, tokens.walletsB, 70, `/ids/0/${wallet}`),
    stored(72, tokens.walletsB, 70, wallet, 3),
  ],
  journal: [
    ...sampleRun.journal,
    { event: 'sampled', process: 'run', at: 1, removed: 1, idRecords: 0, idTombstones: 0 },
  ],
}

/** An unfinished move that begins long after all other faults of the samples. */
export const unexplainedMove: Entry = {
  ...{ event: 'fault', process: 'run', kind: 'move wallet', beganAt: 1_000_000, at: 1_010_000 },
  ...{ unfinished: { from: 'a', to: 'b' }, failure: 'It stayed' },
}
