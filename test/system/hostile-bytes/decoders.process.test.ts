/** Every decoder answers damaged input with a value or its own error, and needs memory in proportion to its input. */
import { randomInt } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Child } from '../../support/child.js'
import { isLongForm, rounds, tell } from '../../support/form.js'
import { projectPath } from '../../support/project-root.js'
import { fuzz } from './fuzz.js'
import type { Results } from './programs/feed.js'

const files = ['formats', 'kafka', 'dev-broker', 'files', 'run', 'registry']
const seed = process.env.SEED ?? String(isLongForm ? randomInt(2 ** 32) : 1)

async function feed<Task extends keyof Results>(task: Task, file: string): Promise<readonly Results[Task][]> {
  const child = Child.start('test/system/hostile-bytes/programs/feed.js', {
    arguments: [task, file, seed, String(rounds(1_000, 20_000))],
    nodeArguments: ['--expose-gc', '--max-old-space-size=512', '--single-threaded'],
  })
  onTestFinished(async () => void (await child.kill()))
  return (await child.next('fed')).results as Results[Task][]
}

describe.each(files)('decoders of %s', (file) => {
  test(`bear mutations of their samples, SEED=${seed}`, async () => {
    const tallies = await feed('mutations', file)
    const sum = (key: 'accepted' | 'refused'): number => tallies.reduce((total, tally) => total + tally[key], 0)
    tell(`${file}: ${tallies.length} decoders accepted ${sum('accepted')} mutations and refused ${sum('refused')}`)
    expect(tallies.filter(({ faults, refused }) => faults.length > 0 || refused === 0)).toEqual([])
    expect(sum('accepted')).toBeGreaterThan(0)
  })

  test('keep memory in proportion to the input, from 100 kB to 1 MB', async () => {
    for (const { name, small, large } of await feed('growth', file)) {
      const time = `${small.cpuMs.toFixed(1)} to ${large.cpuMs.toFixed(1)} ms`
      tell(`${name}: ${time}, ${Math.round(small.keptBytes / 1_000)} to ${Math.round(large.keptBytes / 1_000)} kB`)
      expect(small.keptBytes, name).toBeLessThan(50 * 100_000)
      expect(large.keptBytes, name).toBeLessThan(50 * 1_000_000)
    }
  })
})

/** Known by its name, or by a reader as its first parameter. */
const decoderPattern =
  /function ((?:decode|decompress|unpack|unframe|parse)(?:[A-Z]\w*)?\b|read\w+(?=(?:<.*>)?\(\s*\w+: \w*Reader\b))/g
/** These check arguments of calls and no bytes. The tests of those calls cover them. */
const argumentChecks = / parse(Role|MemberId|\w+Name|Cron|Time|Topic|WholeNumber)$/

test('the samples reach every decoder of the source', async () => {
  const called = new Set((await Promise.all(files.map((file) => feed('calls', file)))).flat())
  const paths = readdirSync(projectPath('src'), { recursive: true, encoding: 'utf8' }).filter((path) =>
    path.endsWith('.ts'),
  )
  const found = paths.flatMap((path) =>
    [...readFileSync(projectPath('src', path), 'utf8').matchAll(decoderPattern)].map(
      ([, name]) => `${path.slice(0, -3)} ${name}`,
    ),
  )
  expect(found).toEqual(expect.arrayContaining(['format/key decodeKey', 'kafka/wire/protocol/topics readTopics']))
  expect(found.filter((decoder) => !called.has(decoder) && !argumentChecks.test(decoder))).toEqual([])
})

test.each([
  ['reads past the end', (bytes: Buffer) => bytes.readInt32BE(0), 'RangeError'],
  ['believes a length', (bytes: Buffer) => new ArrayBuffer((bytes[0] ?? 0) * 2 ** 20), 'took'],
])('control: a decoder that %s is found out', async (name, decode, fault) => {
  const { faults } = await fuzz({ name, decode, samples: [Buffer.alloc(4)] }, 1, 1_000)
  expect(faults[0]).toContain(fault)
})
