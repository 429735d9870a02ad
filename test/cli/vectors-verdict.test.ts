/** Which ports `mandate vectors check` passes. The ports are functions here, so that no process starts. */
import { readFileSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import * as output from '../../src/cli/output/standard-output.js'
import { type CheckVectorsFlags, checkVectors } from '../../src/cli/subcommands/vectors.js'
import * as ports from '../../src/cli/vectors/run-port.js'
import { textOf } from '../project/docs/pages.js'
import { projectPath } from '../support/project-root.js'
import { type Flaw, lineOf, plainPort } from './plain-port.js'

type Port = (input: string) => string
type Row = readonly string[]

const published = readFileSync(projectPath('golden-vectors', 'v0', 'vectors.tsv'), 'utf8')
const fleet = readFileSync(projectPath('golden-vectors', 'fleet-v0', 'vectors.tsv'), 'utf8')
const ownLease = /^decisions\/\S+\town-(?:live-lease|id-other-token)\t/

async function check(port: Port, flags: Partial<CheckVectorsFlags> = {}): Promise<{ code: number; report: string }> {
  using written = vi.spyOn(output, 'writeOutput').mockReturnValue(undefined)
  using _run = vi
    .spyOn(ports, 'runPort')
    .mockImplementation((_, input) =>
      Promise.resolve({ printed: Buffer.from(port(input)), problem: undefined, isCut: false }),
    )
  const code = await checkVectors(['port'], { timeoutMs: 1, ...flags })
  return { code, report: String(written.mock.lastCall?.[0]) }
}

/** The plain port, with each line that matches changed or left out. A changed line has a right checksum. */
function edited(matching: RegExp, change: (row: Row) => Row | undefined): Port {
  return (input) =>
    plainPort(input).replace(/.+/g, (line) => {
      const row = matching.test(line) ? change(line.split('\t').slice(0, -1)) : line.split('\t').slice(0, -1)
      return row === undefined ? '' : lineOf(row)
    })
}

/** The row of this name in `text`. */
function rowIn(text: string, [name]: Row): Row | undefined {
  const line = text.split('\n').find((one) => one.startsWith(`${name}\t`))
  return line?.split('\t').slice(0, -1)
}

const failure = (words: string) => ({ code: 1, report: expect.stringContaining(words) })

describe('a sound port', () => {
  test('passes, and the report ends as the README prints it', async () => {
    const { code, report } = await check(plainPort)
    expect(code).toBe(0)
    expect(report).toContain('optional: tombstones/zero-length: tombstone: false instead of true\n')
    expect(report).toContain('format: 390 of 390 right\nrules: 230 of 230 right\n')
    expect(textOf('golden-vectors/README.md')).toContain(report.slice(report.indexOf('format: ')))
  })

  test('fails with --strict, in each set', async () => {
    const { code, report } = await check(plainPort, { strict: true })
    expect(code).toBe(1)
    expect(report).toContain('format: 278 of 390 right, 112 differ\nrules: 102 of 230 right, 128 differ\n')
    expect(report).toContain('tombstones/zero-length: tombstone: false instead of true')
    expect(report).not.toContain('optional: ')
  })

  test('may leave out every extra', async () => {
    const port = edited(/^tokens\/refused|^tombstones\/zero-length|^folds\/\S+\t.*,[;\t]/, () => undefined)
    expect(await check(port)).toEqual({
      code: 0,
      report: expect.stringContaining('620 right, 52 optional not printed'),
    })
  })

  test.each([
    [
      'name other details of a refusal',
      /^malformed\/.*\trefused/,
      (row: Row) => [...row.slice(0, 3), 'key.end', '9', 'bad'],
    ],
    ['hold until its deadline', ownLease, (row: Row) => row.with(9, row[4]?.split(',').at(-1) ?? '')],
    ['challenge under its own lease', ownLease, (row: Row) => [...row.slice(0, 8), 'challenge', row[6] ?? '']],
  ])('may %s', async (_what, matching, change) => {
    expect(await check(edited(matching, change))).toMatchObject({ code: 0 })
  })
})

describe('a wrong port fails', () => {
  test.each<[Flaw, string]>([
    ['a signed hash', 'format'],
    ['an epoch compared alone', 'format'],
    ['trailing bytes accepted', 'format'],
    ['any version accepted', 'format'],
    ['invalid UTF-8 accepted', 'format'],
    ['a negative token accepted', 'format'],
    ['numbers as doubles', 'format'],
    ['an anchor at the present time', 'rules'],
    ['a roster in the order of first registration', 'rules'],
    ['a rank for the holder', 'rules'],
    ['a lease that is live at its deadline', 'rules'],
  ])('with %s, in the set %s', async (flaw, set) => {
    expect(await check((input) => plainPort(input, flaw))).toEqual({
      code: 1,
      report: expect.stringMatching(new RegExp(`^${set}: \\d+ of \\d+ right, \\d+ differ$`, 'm')),
    })
  })

  test('if its decoder refuses everything, with --partial too', async () => {
    const port: Port = (input) => plainPort(input, 'a decoder that refuses everything')
    expect(await check(port)).toEqual(failure('leases: 0 of 72 printed'))
    expect(await check(port, { partial: true })).toEqual(failure('still printed this vector as malformed'))
  })

  const withRefusal = (part: string) => (row: Row) => [...row.slice(0, 3), part, '-', '-']
  const withDecision = (decision: string, instant: (row: Row) => string | undefined) => (row: Row) => [
    ...row.slice(0, 8),
    decision,
    instant(row) ?? '',
  ]
  const inColumn = (at: number, found: RegExp, text: string) => (row: Row) =>
    row.with(at, row[at]?.replace(found, text) ?? '')
  const deadline = (row: Row) => row[4]?.split(',').at(-1)

  test.each<[string, RegExp, (row: Row) => Row | undefined, string]>([
    ['refuses without decoding', /^malformed/, withRefusal('refused'), 'format: 282 of 390 right, 108 differ'],
    ['accepts one malformed input', /^malformed\/key-kind-2\t/, withRefusal('accepted'), 'format: 389 of 390'],
    ['prints a word that is no refusal', /^malformed\/key-kind-2\t/, withRefusal('ok'), 'part: ok instead of refused'],
    ['prints no part', /^malformed\/key-kind-2\t/, withRefusal('-'), 'key-kind-2: part: - instead of refused'],
    ['refuses other bytes', /^malformed\/key-kind-2\t/, (row) => row.with(2, '00'), 'format: 389 of 390'],
    ['leaves out a malformed input', /^malformed\/key-kind-2\t/, () => undefined, '389 of 390 right, 1 not printed'],
    ['leaves out the decisions on its own lease', ownLease, () => undefined, '212 of 230 right, 18 not printed'],
    ['waits under its own lease', ownLease, withDecision('wait', deadline), 'rules: 212 of 230 right, 18 differ'],
    ['holds until another time', ownLease, withDecision('hold', (row) => row[6]), 'rules: 212 of 230 right, 18 differ'],
    ['challenges at the deadline', ownLease, withDecision('challenge', deadline), 'rules: 212 of 230 right, 18 differ'],
    ['waits without an instant', /^decisions.*\twait\t/, (row) => row.with(9, '-'), '184 of 230 right, 46 differ'],
    ['challenges at a wrong instant', /\tvacant-first\t.*\tchallenge/, (row) => row.with(9, '7'), 'instant: 7 instead'],
    ['names a wrong offset of the lease', /^folds/, inColumn(4, /,-$/, ',77'), 'lease.offset: 77 instead of'],
    ['hides the deadline of the lease', /^folds/, inColumn(4, /\d+,-$/, '-,-'), 'lease.deadline: - instead of'],
    ['hides the rank of a standby', /^folds/, inColumn(5, /,0$/, ',-'), 'rank: - instead of 0'],
    ['ranks everybody as 0', /^folds/, inColumn(5, /,1$/, ',0'), 'rank: 0 instead of 1'],
    ['ranks the holder as 1', /^folds/, inColumn(5, /,0;/, ',1;'), 'rank: 1 instead of -'],
    ['refuses valid tokens', /^tokens\/\S+\torder/, (row) => row.with(4, 'refused'), 'compare: refused instead of'],
    ['misplaces the token -1:-1', /order-above-no-epoch/, (row) => row.with(4, '-1'), 'compare: -1 instead of 1'],
    ['holds an expired lease', /\texpired-own-lease\t/, withDecision('hold', deadline), 'rules: 223 of 230'],
  ])('if it %s', async (_what, matching, change, words) => {
    expect(await check(edited(matching, change))).toEqual(failure(words))
  })

  test('if the checksum of another right answer is wrong', async () => {
    const port: Port = (input) => plainPort(input).replace(/(?<=\trefused\t-\t-\t).+/, '7')
    expect(await check(port)).toEqual(failure('malformed/key-empty: checksum: 7 instead of'))
  })
})

describe('stored answers fail', () => {
  const stored = 'the port printed the same line again'
  const own = plainPort(published)

  test.each([
    ['the published vectors', published, {}],
    ['the published vectors, with --strict', published, { strict: true }],
    ["the fleet's vectors", fleet, { fleet: true }],
    ['the earlier answers of a sound port', own, {}],
  ])('if they are %s', async (_what, text, flags) => {
    const outcome = await check(() => text, flags)
    expect(outcome).toEqual(failure(stored))
    expect(outcome.report).toMatch(/^\d+ vectors: 0 right/m)
  })

  test.each(['keys', 'tombstones', 'partitions', 'tokens', 'malformed', 'headers', 'folds', 'decisions'])(
    'if they are one line of %s, with --partial',
    async (group) => {
      const lines = published.split('\n')
      const text = [lines[0], lines.find((line) => line.startsWith(`${group}/`))].join('\n')
      expect(await check(() => text, { partial: true })).toEqual(failure(stored))
    },
  )

  test('in a short report that says nothing about a shared role', async () => {
    const { report } = await check(() => published)
    expect(report).toMatch(/^keys\/\S+ and 671 more: in a second run/)
    expect(report.split(stored)).toHaveLength(2)
    expect(report).not.toContain('role')
  })

  test.each<[string, Port]>([
    [
      'only the lines that it knows',
      (input) => input.replace(/.+\n/g, (line) => (published.includes(line) ? line : '')),
    ],
    ['nothing for another input', (input) => (input === published ? own : '')],
  ])('if the command prints %s', async (_what, port) => {
    for (const partial of [false, true]) {
      const outcome = await check(port, { partial })
      expect(outcome).toEqual(failure('the port printed no line'))
      expect(outcome.report).toMatch(/^672 vectors: 0 right/m)
    }
  })

  test('if the second run lacks one vector', async () => {
    const port: Port = (input) => (input === published ? own : plainPort(input).replace(/^leases\/given\t.*/m, ''))
    expect(await check(port)).toEqual(failure('leases/given: in a second run with another input, the port printed no'))
  })

  test('if the port looks up only the rules by their names', async () => {
    const port = edited(/^(?:folds|decisions)\//, (row) => rowIn(own, row))
    expect(await check(port)).toEqual(failure('format: 390 of 390 right\nrules: '))
  })
})
