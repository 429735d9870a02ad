import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { projectPath } from '../../../support/project-root.js'
import { loadEvidence, saveEvidence } from '../evidence-file.js'
import { compactedTopics } from '../wallets/workload.js'
import type { Consumed, Entry, Evidence, Followed, LogRecord } from './evidence.js'
import { failoversOf } from './failovers.js'
import { historyOf } from './history.js'
import { missedStates, partitionCoverage } from './partition-rules.js'
import { reportOf } from './report.js'
import { rulesFor, violationsOf } from './rules.js'
import {
  commit,
  event,
  partitionRow,
  partitionRun,
  result,
  sampleRun,
  shardRow,
  stored,
  tokens,
  unexplainedMove,
  watched,
} from './sample-run.js'
import { booking, exchange, served, state, unknown } from './sample-wallets.js'
import { walletCoverage } from './wallet-rules.js'

type Doctored = Partial<Evidence>

const { records, consumed, journal } = sampleRun
const changed = (offset: number, change: Partial<LogRecord>): Doctored => ({
  records: records.map((record) => (record.offset === offset ? { ...record, ...change } : record)),
})
const aborted = (offset: number): Doctored => changed(offset, { outcome: 'aborted' })
const appended = (record: LogRecord): Doctored => ({ records: [...records, record] })
const noted = (...entries: Entry[]): Doctored => ({ journal: [...journal, ...entries] })
const read = (record: Consumed): Doctored => ({ consumed: [...consumed, record] })
const firstBooking = (...others: Consumed[]): Doctored => ({ consumed: [...others, ...consumed.slice(1)] })
const without = (kind: Entry['event']): Doctored => ({ journal: journal.filter((entry) => entry.event !== kind) })
const handling = (...inputs: number[]): Doctored => changed(41, result(41, tokens.memberB, 32, 'second result', inputs))
const cleaned = (...counts: number[]): Doctored =>
  noted(
    ...compactedTopics.map(
      (topic, index): Entry => ({ event: 'cleaned', process: 'run', at: 26, topic, removed: counts[index] ?? 0 }),
    ),
  )
const drain = { event: 'fault', process: 'run', kind: 'drain', member: 'b', beganAt: 1, at: 2 } as const
const followedAs = (offset: number, change: Partial<Followed>): Doctored => ({
  ...partitionRun,
  followed: partitionRun.followed.map((record) => (record.offset === `${offset}` ? { ...record, ...change } : record)),
})
const followedBy = (record: Followed): Doctored => ({ ...partitionRun, followed: [...partitionRun.followed, record] })
const partitionRowAfter = (row: LogRecord): Doctored => ({ ...partitionRun, records: [...partitionRun.records, row] })
const alone: Evidence = { ...partitionRun, streams: [], hasOnlyWallets: true, minutes: 5 }

const cases: Record<string, [message: string, doctored: Doctored][]> = {
  'no late write': [
    ['role: events-0@50 of term 5 lies behind term 30', appended(event(50, tokens.roleA, 5, 'cut off'))],
    ['shard: results-0@50 of term 6 lies behind term 32', appended(result(50, tokens.memberA, 6, 'cut off', []))],
    ['events-0@13 was appended after', changed(13, { at: 31 })],
    ['results-0@11 was appended after', changed(11, { at: 32 })],
  ],
  'true answers': [
    ['second is committed 2 times', appended(event(50, tokens.roleB, 30, 'second'))],
    ['no journal has it', appended(event(50, tokens.roleB, 30, 'stray'))],
    ['first was acknowledged at offset 10', aborted(10)],
    ['second was acknowledged at offset 40', changed(40, { offset: 39 })],
    ['refused with FENCED, but is committed', changed(14, { outcome: 'committed' })],
  ],
  'offsets match outputs': [
    ['handled input 10 where 13 was next', handling(10, 13, 40)],
    ['handled input 40 where 13 was next', handling(40)],
    ['handled input 14 where 40 was next', handling(13, 14, 40)],
    ['never handled input 40', handling(13)],
    ['set its offset back', appended(commit(50, 11n))],
    ['output of input 10 without its offset', aborted(12)],
    ['offset of input 40 without its output', aborted(41)],
  ],
  'terms rise': [
    ['begins term 4 after term 5', changed(30, { termHeader: '4' })],
    ['begins term 5 after term 5', changed(7, { token: '3:1' })],
    ['begins term 6 after term 6', changed(32, shardRow(32, tokens.memberB, 'b', 4n, 6n))],
    [
      '/@state/0: __coordination_fleet-0@80 begins term 64',
      partitionRowAfter(partitionRow(80, tokens.walletsB, 'a', 62n, 64n)),
    ],
  ],
  'one owner': [
    ['term 32, which nobody was granted', aborted(32)],
    ['events-0@40 lacks the token', changed(40, { token: tokens.roleA })],
    ['results-0@41 lacks the token', changed(41, { token: tokens.memberA })],
    ['two processes wrote in term 30', appended(event(50, tokens.roleB, 30, 'cut off'))],
    ['took it from a, whose session had not ended', aborted(31)],
    [
      '/@state/0: __coordination_fleet-0@80 took it from b',
      partitionRowAfter(partitionRow(80, tokens.walletsA, 'a', 62n)),
    ],
  ],
  "state by its partition's owner": [
    ['wallets-0@65 has term 63, which nobody was granted', followedAs(65, { term: '63' })],
    ['wallets-0@71 has term none', followedAs(71, { term: '', value: '' })],
    ['wallets-0@72 lacks the token of its owner b', followedAs(72, { token: tokens.walletsA })],
    ['wallets-0@71 lacks the token of its owner b', followedAs(71, { token: tokens.memberB })],
    ['ledger-2@66 lacks the token of its owner a', followedAs(66, { token: tokens.walletsB })],
    ['wallets-0@71 was appended before its term 70 began', followedAs(71, { at: 69 })],
    ['wallets-0@65 was appended after its term 64 had ended', followedAs(65, { at: 71 })],
    [
      'wallets-0@73 of term 64 lies behind term 70',
      followedBy({ ...stored(73, tokens.walletsA, 64, 'other'), at: 70 }),
    ],
    ['wallets-1@71 lies in another partition', followedAs(71, { partition: 1 })],
    [
      '/@state/1: __coordination_fleet-wallets-1@73 has term 70',
      followedBy({ ...stored(73, tokens.walletsB, 70, 'other'), partition: 1 }),
    ],
    ['followed no state of wallet', { ...partitionRun, followed: [] }],
  ],
  'state was compacted': [
    ['the cleaner removed no record', { ...partitionRun, journal }],
    ['before the last fault had ended', { ...partitionRun, healedAt: 0 }],
  ],
  'moves complete': [['It stayed', { ...partitionRun, journal: [...partitionRun.journal, unexplainedMove] }]],
  'true watcher': [
    ['made up term 30 of a', noted(watched('role', 'a', 30))],
    ['went back from term 32 to 6', noted(watched('shard', 'a', 6))],
    ['last word is expired in term 30', noted(watched('role', 'b', 30, 'expired'))],
    ['last word is missing', without('watched')],
    ['the log says vacant', appended(shardRow(50, tokens.memberB, '', -1n))],
    ['the log says held in term 50', appended(shardRow(50, tokens.memberB, 'b', 4n))],
  ],
  'booked once': [
    ['debit is booked 2 times', read(booking('debit', -30, -10, 4, 1))],
    ['debit was acknowledged, but is not booked', firstBooking()],
    ['but is booked with balance 60', firstBooking(booking('debit', -30, 60, 1))],
    ['stray is booked with -1 in wallet, which nobody asked for', read(booking('stray', -1, 19, 4))],
    ['debit is booked with -31', firstBooking(booking('debit', -31, 70, 1))],
    ['failed with FENCED, but is booked', read(booking('failed', -5, 15, 4))],
    ['refused was refused, but is booked', read(booking('refused', -80, -60, 4))],
    [
      'thrown was refused, but is booked',
      {
        ...noted(...exchange('thrown', 'debit', 50, served('thrown', 20, 3))),
        ...read(booking('thrown', -50, -30, 4)),
      },
    ],
    ['late was refused, but is booked', noted(...exchange('late', 'debit', 90, served('thrown', 20, 3), 2))],
  ],
  'one answer for an id': [
    ['debit ran again', noted(...exchange('debit', 'debit', 30, served('done', 70, 1), 2))],
    ['and then done with balance 20', noted(...exchange('debit', 'debit', 30, served('done', 20, 3, false), 2))],
    ['and then done with balance 70', noted(...exchange('refused', 'debit', 80, served('done', 70, 1, false), 1))],
  ],
  'state matches ledger': [
    ['wallet has balance 110 in version 2, but its ledger gives balance 20', read(state(110, 2))],
    ['wallet has balance 100 in version 0', { consumed: consumed.slice(0, 3) }],
    ['its ledger gives balance 100 in version 0', { consumed: consumed.slice(3) }],
    ['credit left balance 110 in version 2, but the ledger up to it gives balance 140', firstBooking()],
  ],
  recovery: [
    ['wallet was not served', without('answered')],
    ['b ended with 1', noted({ event: 'crashed', process: 'run', at: 50, message: 'b ended with 1' })],
    ['role was not served', { healedAt: 40 }],
    ['events-0@14 is still open', changed(14, { outcome: 'open' })],
    ['state-0@7 is still open', changed(7, { outcome: 'open' })],
    ['never answered', noted({ event: 'tried', process: 'b', at: 50, id: 'hanging', stream: 'role' })],
  ],
  'cleaner ran': [
    ['no record of __coordination_state', { hasEagerCleaner: true }],
    ['no record of __coordination_fleet', { hasEagerCleaner: true, ...cleaned(5, 0, 5) }],
    ['no record of __coordination_fleet-wallets', { hasEagerCleaner: true, ...cleaned(5, 5, 0) }],
  ],
  coverage: [
    ['"force wallet" never happened', alone],
    ['"deploy" never happened', alone],
    ['there were no methods that went on after they were given up', { ...alone, hasCalls: true }],
    ['"kill broker" never happened', { ...alone, minutes: 10 }],
    ['"move wallet" never happened', { ...partitionRun, minutes: 10 }],
    ['there were no wallets moved by "freeze member"', alone],
    ['there were no answers of idle wallets with no cache', alone],
    ['"kill before EndTxn" never happened', { minutes: 10 }],
    ['there were no records removed by compaction', { minutes: 10 }],
    ['there were no acknowledged debits', { minutes: 10, ...without('answered') }],
    ['"kill member" never happened', { minutes: 10, ...without('fault') }],
    ['"drain" never happened', { minutes: 10, ...noted({ ...drain, failure: 'no answer' }) }],
    ['"drain" never ended a term', { minutes: 10, ...noted(drain) }],
    ['no shard wrote in two terms', { minutes: 10, ...aborted(11) }],
    ['no write was refused', { minutes: 10, ...without('rejected') }],
    ['no write was aborted', { minutes: 10, ...changed(14, { outcome: 'open' }) }],
  ],
}

test('the sample run is clean', () => {
  expect(violationsOf(historyOf(sampleRun))).toEqual([])
  expect(violationsOf(historyOf({ ...sampleRun, hasEagerCleaner: true, ...cleaned(1, 1, 1) }))).toEqual([])
  expect(violationsOf(historyOf(partitionRun))).toEqual([])
  expect(violationsOf(historyOf({ ...alone, minutes: 1 }))).toEqual([])
})

test('the watermarks of two partitions are not taken for a wallet', () => {
  const marks = [0, 1].map((partition) => ({ ...stored(73, tokens.walletsB, 70, '/received'), partition }))
  expect(violationsOf(historyOf({ ...partitionRun, followed: [...partitionRun.followed, ...marks] }))).toEqual([])
})

test('five minutes of the wallets alone need no fault of a broker, and no write of a role', () => {
  const history = historyOf({ ...alone, journal: alone.journal.filter(({ event }) => event !== 'rejected') })
  expect(reportOf(history, [])).not.toMatch(/watcher|writes tried/)
  expect(violationsOf(history).filter(({ message }) => /broker|write|resign/.test(message))).toEqual([])
})

describe.each(Object.keys(rulesFor({ ...partitionRun, minutes: 10, hasEagerCleaner: true })))(
  'the rule "%s" finds in a doctored run',
  (rule) => {
    test.each(cases[rule] ?? [])('%s', (message, doctored) => {
      const history = historyOf({ ...sampleRun, ...doctored })
      const violations = violationsOf(history)
      expect(violations).toContainEqual({ rule, message: expect.stringContaining(message) })
      expect(reportOf(history, violations)).toContain(`${rule}: FAILED`)
    })
  },
)

test('coverage counts what the wallets met', () => {
  const sample = { event: 'sampled', process: 'run', at: 1, removed: 5, idRecords: 3, idTombstones: 2 } as const
  const doctored = noted(
    sample,
    { ...sample, at: sampleRun.healedAt + 1 },
    { ...drain, kind: 'freeze member', member: 'a', at: 60 },
    { ...drain, kind: 'kill before EndTxn', member: 'a', at: 60, failure: 'no write' },
    { ...drain, at: 60 },
    ...exchange('again', 'credit', 1, unknown),
    ...exchange('again', 'credit', 1, served('done', 21, 4, true, 'b'), 1),
  )
  expect(walletCoverage(historyOf({ ...sampleRun, ...doctored }))).toEqual({
    'acknowledged debits': 1,
    'acknowledged credits': 2,
    'answered reads': 1,
    'answers of async functions': 4,
    'refusals by an answer': 1,
    'refusals by a throw': 1,
    'unknown outcomes whose repeat ran': 2,
    'unknown outcomes whose repeat was remembered': 1,
    'repeats of an answered call on another owner': 1,
    'id records written': 3,
    'id records deleted': 2,
    'records removed by compaction': 5,
    'wallets moved by "kill member"': 0,
    'wallets moved by "kill before EndTxn"': 0,
    'wallets moved by "kill after EndTxn"': 0,
    'wallets moved by "freeze member"': 1,
    'wallets moved by "drain"': 0,
    'wallets moved by "deploy"': 0,
  })
})

test('coverage counts what the partitions met', () => {
  const logged = (message: string): Entry => ({ event: 'logged', process: 'a', at: 1, message })
  const readAt = (at: number, cache: 'no' | 'a small'): Entry[] =>
    exchange(`read ${at}`, 'read', 0, { ...served('done', 20, 3), cache }).map((entry) => ({ ...entry, at }))
  const history = historyOf({
    ...partitionRun,
    ...noted(
      ...readAt(5_000, 'no'),
      ...readAt(6_000, 'no'),
      ...readAt(9_000, 'a small'),
      logged("The handover of the partition '/@state/0' timed out."),
      logged('joined'),
    ),
  })
  expect(partitionCoverage(history)).toEqual({
    "state records that Java's consumer followed": 3,
    'changes of term between state records': 1,
    'partitions that ended by force': 1,
    'answers of idle wallets with no cache': 1,
    'answers of idle wallets with a small cache': 1,
    'answers of idle wallets with the default cache': 0,
  })
})

test('a state record counts as missed only if no booking of its commit has one', () => {
  const booked = (version: number): Followed => ({
    ...stored(73, tokens.walletsB, 70, 'wallet', version),
    topic: 'ledger',
  })
  const missedWith = (...bookings: Followed[]): number =>
    missedStates(historyOf({ ...partitionRun, followed: [...partitionRun.followed, ...bookings] }))
  expect(missedWith(booked(2))).toBe(1)
  expect(missedWith(booked(2), booked(3))).toBe(0)
})

test('a failover is timed from its fault, and between writes', () => {
  expect(failoversOf(historyOf(sampleRun))).toMatchObject([
    { stream: 'role', cause: 'kill member', afterFaultMs: 10, betweenWritesMs: 27 },
    { stream: 'shard', cause: 'kill member', afterFaultMs: 12, betweenWritesMs: 30 },
  ])
})

test('saved evidence is loaded byte for byte', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-chaos-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  await expect(loadEvidence(folder)).rejects.toThrow(folder)
  await saveEvidence(folder, partitionRun)
  expect(await loadEvidence(folder)).toEqual(partitionRun)
})

test('the checker imports nothing of the library, not even by way of other files', () => {
  const files = new Set([projectPath('test/system/chaos/checker/report.ts')])
  for (const file of files) {
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/from '(\..*)\.js'/g))
      files.add(join(file, '..', `${path}.ts`))
  }
  expect(files).toContain(projectPath('test/support/raw-log.ts'))
  const isOwn = (file: string) => ['test', 'tools'].some((folder) => file.startsWith(projectPath(folder)))
  expect([...files].filter((file) => !isOwn(file))).toEqual([])
})
