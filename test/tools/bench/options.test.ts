import { expect, test } from 'vitest'
import type { Measure } from '../../../tools/bench/measure.js'
import { readOptions, usageOf } from '../../../tools/bench/options.js'

const [first, second] = ['first', 'second'].map(
  (name): Measure => ({ name, title: `The ${name}`, unit: 'ms', better: 'lower', rounds: 1, subjects: [] }),
) as [Measure, Measure]
const read = (...args: readonly string[]): unknown => readOptions(args, [first, second])

test('without options all measures run, as often as each needs', () => {
  expect(read()).toEqual({
    measures: [first, second],
    rounds: undefined,
    nodes: undefined,
    json: 'build/bench.json',
    against: undefined,
    page: undefined,
  })
})

test('each option is read', () => {
  const args = ['--measure', 'second', '--rounds', '3', '--brokers', '3', '--json', 'a.json', '--against', 'HEAD~1']
  expect(read(...args)).toEqual({
    measures: [second],
    rounds: 3,
    nodes: 3,
    json: 'a.json',
    against: 'HEAD~1',
    page: undefined,
  })
  expect(read('--brokers', '3', '--delay', '6')).toMatchObject({ nodes: 3, delayMs: 6 })
  expect(read('--shrink', '100')).toMatchObject({ shrink: 100 })
  expect(read('--measure', 'second,first')).toMatchObject({ measures: [first, second] })
  expect(read('--page', 'roles', '--measure', 'second')).toMatchObject({ page: 'roles', measures: [second] })
  expect(read('--help')).toBe('help')
  expect(usageOf([first, second])).toContain('  first   The first\n  second  The second')
})

test.each([
  [['--measure', 'third'], '--measure takes a name of the list below, not "third"'],
  [['--subject', 'Go'], '--subject takes a part of the name of a row, such as "mandate", not "Go"'],
  [['--rounds', '0'], '--rounds takes a number from 1 to 9999, not "0"'],
  [['--brokers', '2'], '--brokers takes 1 or 3, not "2"'],
  [['--brokers', '3', '--delay', '0.5'], '--delay takes whole milliseconds from 1 to 100, not "0.5"'],
  [['--delay', '6'], '--delay is a time between brokers, so add --brokers 3'],
  [['--shrink', '101'], '--shrink takes a number from 1 to 100, not "101"'],
  [
    ['--page', 'scale'],
    '--page takes one of comparisons, reads, shards, crashes, services, roles, entities, starts, not "scale"',
  ],
  [['--page', 'roles', '--shrink', '10'], '--page takes no other option but --json'],
  [['--round', '1'], "Unknown option '--round'"],
])('%j is refused with a reason', (args, reason) => {
  expect(() => read(...args)).toThrow(reason)
})
