/** That the source keeps what the last release promised, and that the comparison tells a break from an addition. */
import { readFileSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { broken } from './compare.js'
import { compileSurface } from './declarations.js'
import { parseReport, reportOf } from './promise-line.js'
import { released } from './released.js'
import { publicSurface } from './surface.js'
import { promisesOfTypes } from './types.js'

const program = compileSurface()

test('the source keeps what the last release promised', async () => {
  const today = reportOf(await publicSurface(program, released))
  expect(broken(released, today, program).join('\n\n')).toBe('')
  // A fleet takes a client. The next release must not freeze the client's options in both ways because of that.
  expect(today.get('mandate ClientOptions.memberId')?.way).toBe('takes')
})

test('a type that the release spelled out may be exported', () => {
  const before = new Map(released)
  const place = 'mandate/leases fairShare()'
  for (const [name, line] of released) {
    if (!/^mandate\/leases FairShare\b/.test(name)) continue
    before.delete(name)
    const inPlace = name.replace('mandate/leases FairShare', place)
    before.set(inPlace, { ...line, name: inPlace })
  }
  expect(before.get(place)?.type).toBe('object')
  const today = new Map([
    ...[...released].filter(([name]) => !name.startsWith('mandate')),
    ...reportOf(promisesOfTypes(program, before)),
  ])
  expect(broken(before, today, program)).toEqual([])
})

describe('in edited declarations', () => {
  const before = reportOf(promisesOfTypes(program, released))

  /** The names of the promises that break when `is` replaces the first `was` in a file of `dist`. */
  function brokenBy(file: string, was: string, is: string): readonly (string | undefined)[] {
    const path = projectPath('dist', file)
    const text = readFileSync(path, 'utf8')
    expect(text).toContain(was)
    const later = compileSurface(new Map([[path, text.replace(was, is)]]), program)
    return broken(before, reportOf(promisesOfTypes(later, released)), later).map((told) => told.split(' ')[1])
  }

  test('a new field of a result needs a question mark, even if it may be undefined', () => {
    const was = 'interface ShutdownResult {'
    const is = `${was} optional?: string; required: string | undefined; anything: unknown;`
    expect(brokenBy('shutdown/options.d.ts', was, is)).toEqual(['ShutdownResult.required', 'ShutdownResult.anything'])
  })

  test('a field that an intersection adds needs a question mark', () => {
    const was = 'renew: TraceSubject'
    expect(brokenBy('telemetry/tracing.d.ts', was, `${was} & { zone?: string }`)).toEqual([])
    expect(brokenBy('telemetry/tracing.d.ts', was, `${was} & { zone: string }`)).toEqual(['TraceFields.renew'])
  })
})

/** What a later source may say instead of a line of the release, or beside all of them (no first line). */
type Change = readonly [what: string, was: string | undefined, is: string | undefined]

const breaks: readonly Change[] = [
  ['a removed method', 'mandate Leadership.renew', undefined],
  ['a renamed flag', 'command mandate run.--wait-ms', 'command mandate run.--patience-ms takes number | undefined'],
  ['a changed exit code', 'exit code after FENCED', 'exit code after FENCED gives 12'],
  ['a finding whose code is gone', 'mandate VerifyCode', "mandate VerifyCode gives 'clock'"],
  ['a JSON field that is dropped', 'console /api/roles.roles[].holder', undefined],
  ['an option that takes less', 'mandate DeposeOptions.token', 'mandate DeposeOptions.token takes string | undefined'],
  ['an option that is demanded', undefined, 'mandate AcquireOptions.priority takes number'],
  ['an argument that is demanded', undefined, 'mandate Leadership.resign(1) takes string'],
  ['an argument that is dropped', 'mandate/fleet Fleet.setWeight(3)', undefined],
  ['a result that becomes any', 'mandate Leadership.remainingMs()', 'mandate Leadership.remainingMs() gives any'],
  [
    'a type that the comparison does not know',
    'mandate/fleet Fleet.forward(2)',
    'mandate/fleet Fleet.forward(2) takes Http2ServerRequest',
  ],
  ['a metric of another type', 'metric mandate_held', "metric mandate_held gives 'counter'"],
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
  ['a field that becomes required', 'mandate VerifyFinding.topic', 'mandate VerifyFinding.topic gives string'],
  [
    'a field that loses its question mark',
    'mandate TraceMessage.role',
    'mandate TraceMessage.role gives string | undefined (required)',
  ],
  [
    'a result whose new subtype requires a field',
    'mandate httpErrorOf()',
    'mandate httpErrorOf() gives HttpError & { zone: string }',
  ],
  [
    'a callback’s argument whose new subtype requires a field',
    'mandate/fleet ToMessages(1)',
    'mandate/fleet ToMessages(1) gives FedRecord & { zone: string }',
  ],
  [
    'a field that gains a question mark',
    'mandate/fleet MessageStatus.sender',
    'mandate/fleet MessageStatus.sender gives string | undefined',
  ],
  ['a new variant of a result', undefined, "mandate CoordinationKey{vote}.kind gives and takes 'vote'"],
  ['a required field of a result', undefined, 'mandate ShutdownResult.zone gives string'],
  ['a required field of a status', undefined, 'mandate LeadershipStatus.zone gives string'],
  ['a required field of an event', undefined, 'mandate DiagnosticMessages.acquired.zone gives string'],
  ['a required field of a traced event', undefined, 'mandate TraceMessage.zone gives string'],
  ['a variable with another name', 'environment MANDATE_TERM', 'environment MANDATE_TURN gives string'],
]

const additions: readonly Change[] = [
  ['a new method', undefined, 'mandate Leadership.pause gives Function'],
  ['a new option', undefined, 'mandate AcquireOptions.zone takes number | undefined'],
  [
    'an option that takes more',
    'mandate ClientOptions.memberId',
    'mandate ClientOptions.memberId takes string | URL | undefined',
  ],
  [
    'a further argument that may be left out',
    undefined,
    'mandate CoordinationClient.health(1) takes string | undefined',
  ],
  [
    'a result with more fields',
    'mandate CoordinationClient.depose()',
    'mandate CoordinationClient.depose() gives Promise<StatusWithNote>',
  ],
  ['a result of fewer kinds', 'mandate TermEnding', "mandate TermEnding gives 'open' | 'vacated'"],
  ['an optional field of a status', undefined, 'mandate LeadershipStatus.rack gives string | undefined'],
  ['a further argument of a callback', undefined, 'mandate/fleet ToMessages(2) gives string'],
  ['a new variant of an option', undefined, "mandate SaslOptions{gssapi}.mechanism takes 'gssapi'"],
  ['a new channel', undefined, 'mandate DiagnosticMessages.paused gives object'],
  ['a first static method', undefined, 'mandate typeof CoordinationClient.create gives Function'],
  ['a field of a handle', undefined, 'mandate/fleet Shard.zone gives string'],
  ['a field of JSON output', undefined, 'console /api/roles.roles[].zone gives string'],
  ['a new error code', undefined, 'mandate ErrorDetails.PAUSED gives and takes TermDetails'],
  ['a list of codes that grows', 'mandate ErrorCode', 'mandate ErrorCode gives string'],
  ['a new subcommand that demands a word', undefined, 'command mandate hand-over.words takes [role: string]'],
]

describe('of a later source', () => {
  const later = new Map(released)
  for (const [, was, is] of [...breaks, ...additions]) {
    if (was !== undefined && !later.delete(was)) throw new Error(`There is no promise ${was}`)
    for (const [name, line] of parseReport(is ?? '')) later.set(name, line)
  }
  let told: readonly string[]
  beforeAll(() => {
    told = broken(released, later, program)
  })

  test.each(breaks)('%s is a break', (_what, was, is) => {
    const name = was ?? [...parseReport(is ?? '').keys()][0] ?? ''
    const found = told.filter((text) => text.startsWith(`${name} `))
    expect(found).toHaveLength(1)
    expect(found[0]).toContain('this line in test/project/surface/released.txt')
  })

  test('nothing else is, so that additions pass', () => {
    expect(told).toHaveLength(breaks.length)
  })

  test('a wanted break passes once the release has the line that the comparison prints', () => {
    const edited = new Map(released)
    for (const [was = '', verdict = ''] of told.map((text) => text.split('\n  '))) {
      const is = verdict.startsWith('is now: ') ? verdict.slice('is now: '.length) : was
      for (const [name, line] of parseReport(is)) {
        if (verdict === 'is gone') edited.delete(name)
        else edited.set(name, line)
      }
    }
    expect(broken(edited, later, program)).toEqual([])
  })
})
