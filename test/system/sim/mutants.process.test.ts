/** The simulation is able to find the faults that are known, each a patch of the sources. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { bundleSimulation, mutants, patchOf, worldOf } from './bundle.js'
import { searchMutant } from './mutant-search.js'

const seedsToFind = 2_000
/** Found within some fifty seeds. The rest is for the long form. */
const foundSoon: readonly string[] = [
  'aborted-records-read',
  'busy-leader-called-superseded',
  'call-error-not-stored',
  'call-new-id-for-each-attempt',
  'call-read-without-the-token',
  'claim-behind-another',
  'claim-of-the-owned',
  'coordinator-never-forgotten',
  'durable-answer-before-the-commit',
  'durable-functions-overlap',
  'durable-id-judged-at-its-turn',
  'durable-id-records-unread',
  'durable-kept-after-doubt',
  'durable-kept-for-the-next-term',
  'durable-records-apart',
  'durable-unchanged-state-rewritten',
  'durable-write-after-the-term',
  'first-offset-kept',
  'handoff-before-the-handles-end',
  'last-records-with-the-handoff',
  'lifecycle-cancelled-timer-received',
  'lifecycle-id-gives-the-own-shape',
  'lifecycle-mark-ignored-for-timers',
  'lifecycle-older-shape-gets-work',
  'lifecycle-update-behind-a-forget',
  'message-deleted-apart',
  'message-discarded-out-of-turn',
  'message-dropped-after-its-loan',
  'message-every-suspect-alone',
  'message-killer-never-alone',
  'message-mark-by-time-alone',
  'message-mark-ignored',
  'message-mark-passes-a-batch',
  'message-sent-despite-a-throw',
  'newest-first',
  'no-lookup',
  'offsets-left-out',
  'old-view-after-a-mint',
  'outage-head-start-for-the-dead',
  'outage-no-head-start',
  'own-rows-before-their-marker',
  'partition-dropped-stays-indexed',
  'partition-hung-function-awaited',
  'partition-own-commit-trusted',
  'plain-mint-seal',
  'produce-before-addition',
  'produced-again-anew',
  'refused-offsets-committed',
  'sequence-used-twice',
  'unknown-told-as-aborted',
]

describe('a known fault is found by the simulation', () => {
  test('there are at least twelve of roles, half of them in requests and reads', () => {
    const ofRoles = mutants.filter((name) => worldOf(name) === 'roles')
    const patches = ofRoles.map((name) => readFileSync(patchOf(name), 'utf8'))
    expect(patches.length).toBeGreaterThanOrEqual(12)
    const inRequests = patches.filter((patch) => /^\+\+\+ b\/src\/(kafka\/requests|topics\/read)\//m.test(patch))
    expect(inRequests.length * 2).toBeGreaterThanOrEqual(patches.length)
  })

  let cleanProgram: Promise<string> | undefined
  test.each(isLongForm ? mutants : foundSoon)(
    '%s',
    async (name) => {
      cleanProgram ??= bundleSimulation('unpatched')
      const { seed, text } = await searchMutant(name, seedsToFind, await cleanProgram)
      if (isLongForm) console.log(`${name}: seed ${seed}: ${text}`)
      expect(seed, text).toBeDefined()
    },
    1_200_000,
  )
})
