/** Results as a table and as JSON, and names that would steer a terminal. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { printable, printableJson, printableLines } from '../../src/cli/output/printable.js'
import { recordJson } from '../../src/cli/output/record-text.js'
import { openOutput, tableText, versioned } from '../../src/cli/output/results.js'
import { runsBlock } from '../../src/cli/output/runs-text.js'
import * as standardOutput from '../../src/cli/output/standard-output.js'
import { changeLine, localTime, rolesTable, statusBlock, unprovenNote } from '../../src/cli/output/status-text.js'
import { withJson } from '../../src/format/json.js'
import * as stamps from '../../src/format/stamp.js'
import { FencingToken, type LeadershipStatus, parseMemberId, parseRole, type ReadMessage } from '../../src/index.js'
import { statusOf } from './console/fake-client.js'

/** Characters that clear the screen, ring, start a C1 sequence, reverse text, are invisible, begin a new line, and delete. */
const hostile = 'a\u001b[2J\u0007\u009b\u202e\u200b\nb\u007f'

describe('text of others', () => {
  test('is shown in one line without a control character', () => {
    expect(printable(hostile)).toBe('a\\u{1b}[2J\\u{7}\\u{9b}\\u{202e}\\u{200b}\\u{a}b\\u{7f}')
  })

  test('cannot pass for an escape of ours', () => {
    expect(printable('\\u{1b}')).toBe('\\\\u{1b}')
  })

  test('keeps letters of every script, and blanks', () => {
    expect(printable('Büro 漢字 😀 é')).toBe('Büro 漢字 😀 é')
  })

  test('keeps its lines where it has several', () => {
    expect(printableLines('a\n\u001b[2Jb')).toBe('a\n\\u{1b}[2Jb')
  })

  test('means the same in JSON, without a control character', () => {
    const json = printableJson(JSON.stringify({ name: hostile, astral: '\u{e0001}' }))
    expect(json).not.toMatch(/[\p{Cc}\p{Cf}]/u)
    expect(JSON.parse(json)).toEqual({ name: hostile, astral: '\u{e0001}' })
  })
})

describe('a document', () => {
  test('begins with its version, and has 64-bit numbers as text', () => {
    expect(JSON.stringify(versioned({ term: 2n ** 63n - 1n, roles: [] }))).toBe(
      '{"schemaVersion":1,"term":"9223372036854775807","roles":[]}',
    )
  })
})

describe('a lease of which nobody can tell the age', () => {
  const observedAt = 1_767_225_600_000
  const status = (deadline: number): LeadershipStatus =>
    withJson({
      role: parseRole('orders'),
      state: 'unproven',
      holder: parseMemberId('pod-0'),
      token: FencingToken.parse('1:2'),
      term: 7n,
      termExact: true,
      authority: 'current',
      current: true,
      lease: { grantedAt: BigInt(deadline - 30_000), deadline: BigInt(deadline) },
      roster: [],
      observedAt,
    })

  test.each([
    [observedAt + 5_000, "about 5 s (renewed 25 s ago by this machine's clock)"],
    [observedAt + 90_000, "about 90 s (renewed 60 s in the future by this machine's clock)"],
    [observedAt - 720_000, "probably none (renewed 750 s ago by this machine's clock)"],
  ])('that ends at %i by its own clock has left: %s', (deadline, left) => {
    expect(statusBlock(status(deadline))).toContain(`lease left  ${left}`)
    expect(rolesTable([status(deadline)])).toContain(left)
  })

  test('comes with the flag that waits for a renewal, and no other lease does', () => {
    const held = { ...status(observedAt), state: 'held' } as const
    expect(unprovenNote([held, status(observedAt)], 0)).toMatch(
      /may have just died.*\nIf this lasts.*Kafka 3\.8 or later.*\n.*--wait-ms/,
    )
    expect(unprovenNote([status(observedAt)], 500)).toMatch(/did not wait long enough.*\n.*--wait-ms/)
    expect(unprovenNote([held], 0)).toBe('')
  })
})

test.each([statusBlock, changeLine, (status: LeadershipStatus) => rolesTable([status])])(
  'a status in text says when the term began, and that a token is refused (%#)',
  (textOf) => {
    const began = localTime(1_700_000_000_000)
    expect(textOf(statusOf('orders', { beganAt: 1_700_000_000_000 }))).toContain(began)
    expect(textOf(statusOf('orders'))).not.toMatch(/undefined|NaN|1970/)
    expect(textOf(statusOf('orders', { authority: 'superseded' }))).toContain('held, token refused')
  },
)

describe('a table', () => {
  test('has columns as wide as their widest cell', () => {
    const text = tableText({
      columns: ['ROLE', 'TERM'],
      rows: [
        ['\u001b', '1'],
        ['orders', '22'],
      ],
    })
    expect(text).toBe('ROLE    TERM\n\\u{1b}  1\norders  22')
  })
})

test.each([
  ['failed', 'failed; began late: the previous run was still going'],
  ['skipped', 'skipped: the previous run was still going'],
] as const)('tells what a missed due time means for a %s run', (outcome, words) => {
  expect(runsBlock([{ dueAt: 0, attempt: 1, outcome, reason: 'overlap' }])).toContain(words)
})

test.each([
  ['UTC', '2027-07-01T12:00:00Z'],
  ['Europe/Berlin', '2027-07-01T14:00:00+02:00'],
  ['America/St_Johns', '2027-07-01T09:30:00-02:30'],
])('a time in %s names its offset', (zone, text) => {
  vi.stubEnv('TZ', zone)
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(localTime(Date.parse(text))).toBe(text)
  expect(localTime(2 ** 62)).toContain('ms since 1970')
})

describe('a long listing', () => {
  const entries = Array.from({ length: 10_000 }, (_, index) => ({ index, text: 'x'.repeat(50) }))

  function written(print: () => void): readonly string[] {
    const write = vi.spyOn(standardOutput, 'writeOutput').mockImplementation(() => {})
    onTestFinished(() => write.mockRestore())
    print()
    return write.mock.calls.map(([text]) => text)
  }

  test.each(['streamAll', 'print'])('of %s takes one write for each 64 kB', (method) => {
    const output = openOutput('ndjson', 'ndjson')
    const texts = written(() =>
      method === 'print'
        ? output.print({ document: {}, lines: entries, text: '' })
        : output.streamAll(
            entries,
            (entry) => entry,
            () => expect.unreachable(),
          ),
    )
    expect(texts.join('')).toBe(entries.map((entry) => `${JSON.stringify({ schemaVersion: 1, ...entry })}\n`).join(''))
    expect(texts.map(({ length }) => Math.floor(length / 1_024))).toEqual([...Array(14).fill(64), expect.any(Number)])
  })

  test('builds no JSON for a table, and prints no line for no entries', () => {
    const output = openOutput('table', 'ndjson')
    const texts = written(() => {
      for (const some of [['a', 'b'], []]) output.streamAll(some, () => expect.unreachable(), String)
    })
    expect(texts).toEqual(['a\nb\n'])
  })

  const recordWith = (headers: ReadMessage['headers']) =>
    recordJson({
      topic: 't',
      partition: 0,
      message: { key: null, value: null, offset: '0', timestamp: '0', attributes: 0, headers },
    })

  test('parses a stamp only when it changes, also if its bytes are reused', () => {
    const read = vi.spyOn(stamps, 'readStamp')
    onTestFinished(() => read.mockRestore())
    const term = Buffer.from('1')
    const headers = { 'mandate-role': Buffer.from('r'), 'mandate-term': term, 'mandate-token': Buffer.from('1:1') }
    const terms = [...'1112xx'].map((digit) => {
      term.write(digit)
      return recordWith(headers).term
    })
    expect([terms, read.mock.calls.length]).toEqual([['1', '1', '1', '2', null, null], 3])
  })

  test('keeps the header __proto__, and tells U+FFFD from bytes that are not UTF-8', () => {
    const record = recordWith({ ['__proto__']: Buffer.from('\ufffd'), bad: Buffer.of(0xff), none: null })
    expect(JSON.stringify([record.headers, record.headersBase64])).toBe(
      '[{"__proto__":"\ufffd","none":null},{"bad":"/w=="}]',
    )
  })
})
