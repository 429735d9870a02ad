/** The seeds that once failed, replays byte for byte, and a few seeds of every world. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { Leadership } from '../../../src/roles/term/leadership.js'
import { projectPath } from '../../support/project-root.js'
import { mutants, patchOf, worldOf } from './bundle.js'
import { Counts } from './counts.js'
import { runFleetSeed } from './fleet/seed.js'
import { minimumsOfOperators, minimumsOfRoles, shortfalls } from './minimums.js'
import { runOperatorSeed } from './operator/seed.js'
import { runOutageSeed } from './outage/seed.js'
import { runSeed } from './seed.js'
import { testWorlds } from './world-tests.js'

describe('the simulation', () => {
  test('replays a seed byte for byte, and another seed is another world', async () => {
    // Seed 6 makes this process's first call of `schedule`, which must not differ from later ones.
    const [first, again, other] = [await runSeed(6), await runSeed(6), await runSeed(7)]
    expect(again.story).toEqual(first.story)
    expect(again.counts.entries).toEqual(first.counts.entries)
    expect(other.story).not.toEqual(first.story)
  })

  test('finds nothing in the seeds that once failed', async () => {
    const lines = readFileSync(projectPath('test/system/sim/seeds.txt'), 'utf8').split('\n')
    const seeds = lines.flatMap((line) => /^(\d+)\s/.exec(line)?.[1] ?? []).map(Number)
    expect(seeds.length).toBeGreaterThan(0)
    for (const seed of seeds) expect((await runSeed(seed)).violations, `seed ${seed}`).toEqual([])
  })

  test('lets no `forget` resolve by an erasure from before its call', async () => {
    expect((await runFleetSeed(199323417, 'durable')).violations).toEqual([])
  })

  test('completes the drains though a member leaves and joins again after the last fault', async () => {
    expect((await runFleetSeed(57473322, 'partition')).violations).toEqual([])
  })

  test("finds a message that kills though its broker's clock is ahead", async () => {
    expect((await runFleetSeed(118311723, 'messages')).violations).toEqual([])
  })

  test('counts no attempt against a message if the lease in its transaction is denied', async () => {
    expect((await runFleetSeed(1139, 'messages')).violations).toEqual([])
  })

  test('keeps a message given up though its next owner may not read the state topic', async () => {
    expect((await runFleetSeed(4100059, 'retries')).violations).toEqual([])
  })

  test('accepts a message that is async only in the run after a denied commit', async () => {
    expect((await runFleetSeed(1129, 'retries')).violations).toEqual([])
  })

  test.each([
    ['messages', 830274],
    ['retries', 830104],
  ] as const)('gives a backlog of the world %s a commit for each message', async (world, seed) => {
    expect((await runFleetSeed(seed, world)).violations).toEqual([])
  })

  test('charges once after a kill between a run and the slow commit of its outcomes', async () => {
    expect((await runFleetSeed(662, 'calls')).violations).toEqual([])
  })

  test.each([4300015, 4300035])(
    'warns of a second charge after a shutdown has cut off the first, seed %i',
    async (seed) => {
      expect((await runFleetSeed(seed, 'calls')).violations).toEqual([])
    },
  )

  test('gives up a frozen broker that is removed while the coordinator is busy', async () => {
    expect((await runOutageSeed(2574)).violations).toEqual([])
  })

  test('retries quickly again once a wedged transaction has moved on', async () => {
    expect((await runOutageSeed(1005)).violations).toEqual([])
  })

  test('keeps a requested run whose leader loses the role and wins it back', async () => {
    expect((await runOperatorSeed(446)).violations).toEqual([])
  })

  test.each([84, 458])('tells a suspended operator of no wedge while others give orders, in seed %i', async (seed) => {
    expect((await runOperatorSeed(seed)).violations).toEqual([])
  })

  test.each(['fleet', 'calls', 'retries'] as const)('replays a seed of the world %s byte for byte', async (world) => {
    const [first, again] = [await runFleetSeed(7, world), await runFleetSeed(7, world)]
    expect(again.story).toEqual(first.story)
  })

  describe('in a few seeds', () => testWorlds('few', () => 4))

  test('knows at least twelve faults of roles, half of them in requests and reads', () => {
    const ofRoles = mutants.filter((name) => worldOf(name) === 'roles')
    const patches = ofRoles.map((name) => readFileSync(patchOf(name), 'utf8'))
    expect(patches.length).toBeGreaterThanOrEqual(12)
    const inRequests = patches.filter((patch) => /^\+\+\+ b\/src\/(kafka\/requests|topics\/read)\//m.test(patch))
    expect(inRequests.length * 2).toBeGreaterThanOrEqual(patches.length)
  })

  test('has a minimum for each public method of the client and of a leadership', () => {
    const methodsOf = (owner: string, prototype: object): string[] =>
      Object.entries(Object.getOwnPropertyDescriptors(prototype))
        .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
        .map(([name]) => `${owner}.${name}`)
    const methods = [
      ...methodsOf('client', CoordinationClient.prototype),
      ...methodsOf('leadership', Leadership.prototype),
    ]
    // Each seed makes these calls, except `depose`, which has the minimum 'state: deposed'. `toJSON` only formats.
    const uncounted = ['client.lead', 'client.watch', 'client.depose', 'leadership.remainingMs', 'leadership.toJSON']
    const isCounted = (method: string): boolean =>
      ['jobs', 'hangs'].some((story) => `${story}, called: ${method}` in minimumsOfRoles) ||
      `called: ${method}` in minimumsOfOperators
    expect(methods.filter((method) => !isCounted(method))).toEqual(uncounted)
  })

  test('counts a state that never came as too rare', () => {
    expect(shortfalls(new Counts(), 1_000, minimumsOfRoles)).toContain(
      "'state: led' happened 0 times in 1000 seeds, 2000 are the least",
    )
    expect(shortfalls(new Counts(), 1_000, minimumsOfRoles).length).toBeGreaterThan(40)
  })

  test('lets other seeds miss a rare event by chance, but not a common one', () => {
    const minimums = { rare: 2, common: 200 }
    expect(shortfalls(Counts.of([['common', 60]]), 500, minimums, 147268652)).toEqual([])
    expect(shortfalls(Counts.of([['common', 59]]), 500, minimums, 147268652)).toEqual([
      "'common' happened 59 times in 500 seeds, 60 are the least",
    ])
    expect(shortfalls(Counts.of([['common', 99]]), 500, minimums)).toHaveLength(2)
  })
})
