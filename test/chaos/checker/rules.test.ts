import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { loadEvidence, saveEvidence } from '../evidence-file.js'
import type { Entry, Evidence, LogRecord } from './evidence.js'
import { failoversOf } from './failovers.js'
import { historyOf } from './history.js'
import { reportOf } from './report.js'
import { rulesFor, violationsOf } from './rules.js'
import { commit, event, result, sampleRun, shardRow, tokens, watched } from './sample-run.js'

type Doctored = Partial<Evidence>

const { records, journal } = sampleRun
const changed = (offset: number, change: Partial<LogRecord>): Doctored => ({
  records: records.map((record) => (record.offset === offset ? { ...record, ...change } : record)),
})
const aborted = (offset: number): Doctored => changed(offset, { outcome: 'aborted' })
const appended = (record: LogRecord): Doctored => ({ records: [...records, record] })
const noted = (entry: Entry): Doctored => ({ journal: [...journal, entry] })
const without = (kind: Entry['event']): Doctored => ({ journal: journal.filter((entry) => entry.event !== kind) })
const handling = (...inputs: number[]): Doctored => changed(41, result(41, tokens.memberB, 32, 'second result', inputs))
const drain = { event: 'fault', process: 'run', kind: 'drain', member: 'b', beganAt: 1, at: 2 } as const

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
  ],
  'one owner': [
    ['term 32, which nobody was granted', aborted(32)],
    ['events-0@40 lacks the token', changed(40, { token: tokens.roleA })],
    ['results-0@41 lacks the token', changed(41, { token: tokens.memberA })],
    ['two processes wrote in term 30', appended(event(50, tokens.roleB, 30, 'cut off'))],
    ['took it from a, whose session had not ended', aborted(31)],
  ],
  'true watcher': [
    ['made up term 30 of a', noted(watched('role', 'a', 30))],
    ['went back from term 32 to 6', noted(watched('shard', 'a', 6))],
    ['last word is expired in term 30', noted(watched('role', 'b', 30, 'expired'))],
    ['last word is missing', without('watched')],
    ['the log says vacant', appended(shardRow(50, tokens.memberB, '', -1n))],
    ['the log says held in term 50', appended(shardRow(50, tokens.memberB, 'b', 4n))],
  ],
  recovery: [
    ['b ended with 1', noted({ event: 'crashed', process: 'run', at: 50, message: 'b ended with 1' })],
    ['role was not served', { healedAt: 40 }],
    ['events-0@14 is still open', changed(14, { outcome: 'open' })],
    ['state-0@7 is still open', changed(7, { outcome: 'open' })],
    ['never answered', noted({ event: 'tried', process: 'b', at: 50, id: 'hanging', stream: 'role' })],
  ],
  coverage: [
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
})

describe.each(Object.keys(rulesFor(10)))('the rule "%s" finds in a doctored run', (rule) => {
  test.each(cases[rule] ?? [])('%s', (message, doctored) => {
    const history = historyOf({ ...sampleRun, ...doctored })
    const violations = violationsOf(history)
    expect(violations).toContainEqual({ rule, message: expect.stringContaining(message) })
    expect(reportOf(history, violations)).toContain(`${rule}: FAILED`)
  })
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
  await saveEvidence(folder, sampleRun)
  expect(await loadEvidence(folder)).toEqual(sampleRun)
})

test('the checker imports nothing of the library, not even by way of other files', () => {
  const files = new Set([projectPath('test/chaos/checker/report.ts')])
  for (const file of files) {
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/from '(\..*)\.js'/g))
      files.add(join(file, '..', `${path}.ts`))
  }
  expect(files).toContain(projectPath('test/support/raw-log.ts'))
  expect([...files].filter((file) => !file.startsWith(projectPath('test')))).toEqual([])
})
