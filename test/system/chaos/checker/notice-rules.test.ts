import { expect, test } from 'vitest'
import type { Evidence, LogRecord } from './evidence.js'
import { historyOf } from './history.js'
import { violationsOf } from './rules.js'
import { notice, sampleRun } from './sample-run.js'

function messagesOf(added: LogRecord, doctored: Partial<Evidence> = {}): string[] {
  const records = [...sampleRun.records, added].sort((a, b) => a.offset - b.offset)
  const journal = sampleRun.journal.map((one) => (one.event === 'fault' ? { ...one, kind: 'throw' as const } : one))
  const history = historyOf({ ...sampleRun, hasCrashes: true, records, journal, ...doctored })
  return violationsOf(history).map(({ message }) => message)
}

test('a crash with its notice and a quick takeover is clean', () => {
  expect(messagesOf(notice(21, 'role', 'a', 5))).toEqual([])
})

test.each([
  ['term 7, which no role had', notice(21, 'role', 'a', 7), {}],
  ['term 1, which no role had', notice(21, 'fleet/a', 'a', 1), {}],
  ['under another key', notice(35, 'role', 'a', 30), {}],
  ['whose leader had not crashed', notice(35, 'role', 'b', 30), {}],
  ['there were no takeovers', notice(21, 'role', 'a', 5), { leaseMs: 20 }],
])('the rules find: %s', (message, added, doctored) => {
  expect(messagesOf(added, doctored)).toContainEqual(expect.stringContaining(message))
})
