/** Due times of generated expressions over a year, against cronsim, which follows Debian's cron also when clocks change. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import fc from 'fast-check'
import { beforeAll, expect, test } from 'vitest'
import { parseCron } from '../../src/jobs/cron.js'
import { TimeZone } from '../../src/jobs/time-zone.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { describeUnless } from '../support/describe-unless.js'
import { rounds } from '../support/form.js'
import { projectPath } from '../support/project-root.js'

const dayMs = 86_400_000
const packages = projectPath('build', 'python')

/** Lord Howe changes by half an hour, Havana and Santiago at midnight, Nuuk just before it, and Troll by two hours. */
const zones = [
  'UTC',
  'Asia/Kolkata',
  'Europe/Berlin',
  'America/New_York',
  'Australia/Lord_Howe',
  'America/Havana',
  'America/Santiago',
  'America/Nuuk',
  'Antarctica/Troll',
]

function field(values: fc.Arbitrary<number>, minStep: number, maxStep: number): fc.Arbitrary<string> {
  const step = fc.integer({ min: minStep, max: maxStep })
  const range = fc.tuple(values, values).map((ends) => ends.sort((a, b) => a - b).join('-'))
  const stepped = fc.tuple(fc.oneof(range, fc.constant('*')), step).map((parts) => parts.join('/'))
  const item = fc.oneof(values.map(String), stepped, ...(minStep === 1 ? [range] : []))
  return fc.oneof(item, fc.array(item, { minLength: 2, maxLength: 2 }).map(String))
}

const between = (min: number, max: number) => fc.integer({ min, max })
const mostlyAny = (other: fc.Arbitrary<string>) => fc.oneof(fc.constant('*'), other)
const expressions = fc
  .tuple(
    field(fc.oneof(between(0, 59), fc.constantFrom(0, 30)), 20, 60),
    fc.oneof(
      { weight: 1, arbitrary: fc.constant('*') },
      { weight: 9, arbitrary: field(fc.oneof(between(0, 23), fc.constantFrom(23, 0, 1, 2, 3)), 1, 24) },
    ),
    mostlyAny(fc.oneof({ weight: 9, arbitrary: field(between(1, 31), 1, 31) }, fc.constantFrom('L', 'LW'))),
    mostlyAny(mostlyAny(fc.oneof(field(between(1, 12), 1, 12), fc.constantFrom('MAR,oct', 'Feb-NOV')))),
    mostlyAny(
      fc.oneof({ weight: 4, arbitrary: field(between(0, 7), 1, 7) }, fc.constantFrom('SUN', 'mon-FRI', '0L', '6#2')),
    ),
  )
  .map((fields) => fields.join(' '))

const reported = ['0 9 1 * */1', '0 0 1-7 * */7', '0 2-14/12 * * *', '30 23 * * *', '0,30 0-3 * * *', '*/30 * * * *']

interface Window {
  readonly start: number
  readonly end: number
  /** The most due times, which keeps frequent jobs quick; 0 for all. */
  readonly limit: number
}

/** The year in sixteen parts, and all due times around each change of the clocks. */
function windowsOf(zone: TimeZone): readonly Window[] {
  const days = Array.from({ length: 365 }, (_, day) => Date.UTC(2027, 0, day + 1))
  const changes = days.filter((day) => zone.offsetAt(day) !== zone.offsetAt(day + dayMs))
  return [
    ...days
      .filter((_, day) => day % 23 === 0)
      .map((start) => ({ start, end: start + 23 * dayMs, limit: rounds(8, 200) })),
    ...changes.map((day) => ({ start: day - dayMs / 2, end: day + 1.5 * dayMs, limit: 0 })),
  ]
}

/** By expression and window. An expression that is never due has no due times. */
function judge(crons: readonly string[], zone: string, windows: readonly Window[]): readonly number[][][] {
  const input = JSON.stringify({ crons, zone, windows })
  const options = {
    input,
    encoding: 'utf8',
    maxBuffer: 2 ** 30,
    env: { ...process.env, PYTHONPATH: packages },
  } as const
  return JSON.parse(execFileSync('python3', [projectPath('test', 'jobs', 'programs', 'due_times.py')], options))
}

describeUnless(findProgram('python3') === undefined ? 'python3 is not installed' : undefined, 'cronsim', () => {
  beforeAll(() => {
    if (existsSync(`${packages}/cronsim`)) return
    const requirements = projectPath('test', 'jobs', 'requirements.txt')
    execFileSync('python3', ['-m', 'pip', 'install', '-q', '--target', packages, '-r', requirements])
  }, 300_000)

  test.each(zones)('gives the same due times in %s', { timeout: 1_800_000 }, async (name) => {
    const seed = (fc.readConfigureGlobal().seed ?? Date.now()) + zones.indexOf(name)
    const crons = [...reported, ...fc.sample(expressions, { seed, numRuns: rounds(30, 300) })]
    const zone = new TimeZone(name)
    const windows = windowsOf(zone)
    const differences: string[] = []
    for (const [index, byWindow] of judge(crons, name, windows).entries()) {
      const cron = crons[index] ?? ''
      if (byWindow.flat().length === 0) {
        await expect(parseCron(cron, name)).rejects.toThrow('a date that exists')
        continue
      }
      const nextDue = await parseCron(cron, name)
      const compare = (after: number, wanted: number): void => {
        const found = nextDue(after)
        if (found === wanted) return
        differences.push(`'${cron}' after ${zone.textOf(after)}: ${zone.textOf(found)}, not ${zone.textOf(wanted)}`)
      }
      for (const [place, { start, limit }] of windows.entries()) {
        let before = start
        for (const wanted of byWindow[place] ?? []) {
          compare(before, wanted)
          // A new leader asks from any instant.
          if (limit === 0) compare(wanted - 1, wanted)
          before = wanted
        }
      }
    }
    expect(differences, `SEED=${seed - zones.indexOf(name)}`).toEqual([])
  })
})
