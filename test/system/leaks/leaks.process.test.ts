/** Sockets, timers, listeners and heap of a process stay flat while it repeats its work. Two controls show that a leak is seen. */

import { describe, expect, onTestFinished, test } from 'vitest'
import { backgroundRuntime } from '../../../src/base/runtime.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { Child } from '../../support/child.js'
import { percentile, rounds, tell } from '../../support/form.js'
import { compactedCluster } from './compaction.js'
import { gaugedNode, type Holding } from './holding.js'

const samples = 10
const roundsPerCompaction = 20
/** Requests in flight have timers, and some channels connect late. */
const spareHandles = 10
/** Between two measurements. Requests in flight and the pool of buffers move the heap both ways. */
const spareBytes = 32_000

async function holdingsOf(scenario: string, time: 'real' | 'virtual', count: number): Promise<readonly Holding[]> {
  const { cluster, compact } = compactedCluster(backgroundRuntime)
  await using broker = time === 'real' ? await startDevBroker({ cluster }) : undefined
  const child = Child.start('test/system/leaks/programs/rounds.js', {
    arguments: [scenario, ...(broker?.bootstrap ?? [])],
    nodeArguments: gaugedNode,
  })
  onTestFinished(async () => void (await child.kill()))
  const holdings: Holding[] = []
  while (holdings.length < samples) {
    for (let left = count / samples; left > 0; left -= roundsPerCompaction) {
      await child.ask({ rounds: Math.min(left, roundsPerCompaction) })
      compact()
    }
    holdings.push((await child.ask({})).holding as Holding)
  }
  child.endInput()
  expect(await child.ended, child.stderr).toEqual({ code: 0, signal: null })
  return holdings
}

/** The names of what has grown. */
async function leaksOf(
  scenario: string,
  time: 'real' | 'virtual',
  count: number,
  allowedPerRound = 0,
): Promise<readonly string[]> {
  const holdings = await holdingsOf(scenario, time, count)
  const [first, last] = [holdings[0], holdings.at(-1)] as [Holding, Holding]
  const steps = holdings.slice(1).map(({ heap }, index) => heap - (holdings[index] as Holding).heap)
  const bytesPerRound = percentile(steps, 0.5) / (count / samples)
  const handles = ['sockets', 'timers', 'listeners'] as const
  const changes = [...handles, 'heap' as const].map((name) => `${name} ${first[name]} to ${last[name]}`)
  tell(`${scenario}, ${count} rounds on ${time} time: ${changes.join(', ')}; ${bytesPerRound.toFixed(0)} bytes a round`)
  const grown = handles.filter((name) => last[name] > first[name] + spareHandles)
  return bytesPerRound > allowedPerRound + spareBytes / (count / samples) ? [...grown, 'heap'] : grown
}

const cycles = ['acquire and resign', 'open and close a client', 'open and close an entity', 'join and leave']

describe('nothing grows', () => {
  test.each([
    ...cycles.map((scenario) => [scenario, 'real', rounds(50, 10_000)] as const),
    ...cycles.map((scenario) => [scenario, 'virtual', rounds(100, 1_000)] as const),
    ['entities with new names', 'virtual', rounds(200, 5_000)],
    ['a minute of standby', 'virtual', rounds(30, 24 * 60)],
  ] as const)('%s, on %s time, %i times', async (scenario, time, count) => {
    expect(await leaksOf(scenario, time, count)).toEqual([])
  })
})

test('a member keeps less than 1.5 kB for each id that has come and gone', async () => {
  expect(await leaksOf('members with new ids', 'real', rounds(30, 300), 1_500)).toEqual([])
})

describe('control', () => {
  test('clients that stay open show in all four measures', async () => {
    expect(await leaksOf('forget to close a client', 'real', 30)).toEqual(['sockets', 'timers', 'listeners', 'heap'])
  })

  test('3 kB a round show in the heap', async () => {
    expect(await leaksOf('keep 3 kB', 'virtual', 200)).toEqual(['heap'])
  })
})
