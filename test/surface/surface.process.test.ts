/** That the source keeps what the last release promised, and that the comparison tells a break from an addition. */
import { readFileSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import { projectPath } from '../support/project-root.js'
import { broken } from './compare.js'
import { parseReport, toText } from './promise-line.js'
import { reasons } from './reasons.js'
import { publicSurface } from './surface.js'
import { compileSurface } from './types.js'

const program = compileSurface()
const released = parseReport(readFileSync(projectPath('test/surface/released.txt'), 'utf8'))

test('the source keeps what the last release promised', async () => {
  const today = parseReport((await publicSurface(program)).map(toText).join('\n'))
  expect(broken(released, today, reasons, program).join('\n\n')).toBe('')
  // A fleet takes a client. The next release must not freeze the client's options in both ways because of that.
  expect(today.get('mandate ClientOptions.memberId')?.way).toBe('takes')
})

/** What a later source may say instead of a line of the release, or beside all of them (no first line). */
type Change = readonly [what: string, was: string | undefined, is: string | undefined]

const breaks: readonly Change[] = [
  ['a removed method', 'mandate Leadership.renew', undefined],
  ['a renamed flag', 'command mandate run.--wait-ms', 'command mandate run.--patience-ms takes number | undefined'],
  ['a changed exit code', 'exit code lost', 'exit code lost gives 12'],
  ['a finding whose code is gone', 'mandate VerifyCode', "mandate VerifyCode gives 'clock'"],
  ['a JSON field that is dropped', 'console /api/roles.roles[].holder', undefined],
  ['an option that takes less', 'mandate DeposeOptions.token', 'mandate DeposeOptions.token takes string | undefined'],
  ['an option that is demanded', undefined, 'mandate AcquireOptions.priority takes number'],
  [
    'an argument that is demanded',
    'mandate Leadership.resign',
    'mandate Leadership.resign gives (why: string) => Promise<ResignOutcome>',
  ],
  [
    'a result of a new kind',
    'mandate Authority',
    "mandate Authority gives 'current' | 'superseded' | 'unknown' | 'asleep'",
  ],
  [
    'a field that may be absent',
    'mandate VerifyFinding.remedy',
    'mandate VerifyFinding.remedy gives string | undefined',
  ],
  ['a variable with another name', 'environment MANDATE_TERM', 'environment MANDATE_TURN gives string'],
]

const additions: readonly Change[] = [
  ['a new method', undefined, 'mandate Leadership.pause gives () => Promise<void>'],
  ['a new option', undefined, 'mandate AcquireOptions.wish takes number | undefined'],
  [
    'an option that takes more',
    'mandate ClientOptions.memberId',
    'mandate ClientOptions.memberId takes string | URL | undefined',
  ],
  [
    'a further argument that may be left out',
    'mandate CoordinationClient.health',
    'mandate CoordinationClient.health gives (role?: string) => ClientHealth',
  ],
  ['a result of fewer kinds', 'mandate TermEnding', "mandate TermEnding gives 'open' | 'vacated'"],
  ['a field that is always there', 'mandate VerifyFinding.topic', 'mandate VerifyFinding.topic gives string'],
  ['a new error code', undefined, 'mandate ErrorDetails.PAUSED gives and takes TermDetails'],
  ['a list of codes that grows', 'mandate ErrorCode', 'mandate ErrorCode gives and takes string'],
  ['a new verb that demands a word', undefined, 'command mandate hand-over.words takes [role: string]'],
]

describe('of a later source', () => {
  const later = new Map(released)
  for (const [, was, is] of [...breaks, ...additions]) {
    if (was !== undefined && !later.delete(was)) throw new Error(`There is no promise ${was}`)
    for (const [name, line] of parseReport(is ?? '')) later.set(name, line)
  }
  let told: readonly string[]
  beforeAll(() => {
    told = broken(released, later, { 'exit code ok': 'nothing changed' }, program)
  })

  test.each(breaks)('%s is a break', (_what, was, is) => {
    const name = was ?? [...parseReport(is ?? '').keys()][0] ?? ''
    const found = told.filter((text) => text.startsWith(`${name} `))
    expect(found).toHaveLength(1)
    expect(found[0]).toContain(`give the reason in test/surface/reasons.ts under '${name}'`)
  })

  test('nothing else is, so that additions pass', () => {
    expect(told).toHaveLength(breaks.length + 1)
  })

  test('a reason that is not needed is told', () => {
    expect(told.at(-1)).toContain("a reason for 'exit code ok', which breaks no promise")
  })

  test('a break with a reason passes', () => {
    const gone = new Map([...released].filter(([name]) => name !== 'exit code lost'))
    expect(broken(released, gone, {}, program)).toHaveLength(1)
    expect(broken(released, gone, { 'exit code lost': 'the code was never given' }, program)).toEqual([])
  })
})
