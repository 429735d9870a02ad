/** What a leader of the last release does with a run that pauses, as in a rolling deploy or after a rollback. */
import { pathToFileURL } from 'node:url'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import type * as Mandate from '../../../src/index.js'
import { advanceTo, attempts, dueAt, type Job, replica, starts, useNight } from '../../jobs/nightly.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster } from '../../support/memory.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'

let released: typeof Mandate
const calls: number[] = []
const retry = { onError: 'retry' } as const

useNight()
beforeEach(() => void calls.splice(0))
beforeAll(async () => {
  await buildOlder(lastRelease)
  const load = (path: string) => import(pathToFileURL(projectPath('build', olderPath(lastRelease, path))).href)
  released = await load('src/index.js')
  // It loads the parser of cron, so that virtual time does not run past that.
  await load('src/testing/clock.js')
}, 300_000)

/** Ends the first attempt with `error`, and hands the job to the last release during the pause. */
async function handOverAfter(error: Error): Promise<Mandate.CoordinationClient> {
  const first = replica('new', () => Promise.reject(error), retry)
  await advanceTo(1)
  await clock.settle(first.client.close())
  const old = new released.CoordinationClient({ kafka: cluster, runtime: clock, memberId: 'old', logger: silentLogger })
  const job: Job = async (_, { attempt }) => void calls.push(attempt)
  void old.schedule('billing', '0 3 * * *', job)
  await advanceTo(5)
  return old
}

test('it leaves a failed run as it is, and a leader of this build then retries it', async () => {
  const old = await handOverAfter(new Error('the API is down'))
  await advanceTo(60)
  expect([calls, await attempts()]).toEqual([[], ['failed 1']])
  expect(await clock.settle(old.runs('billing'))).toMatchObject([
    { outcome: 'due', dueAt: dueAt + 86_400_000 },
    { outcome: 'failed', dueAt },
  ])
  replica('newer', async () => {}, retry)
  await clock.settle(old.close())
  await advanceTo(100)
  expect([starts.length, await attempts()]).toEqual([2, ['failed 1', 'done 2']])
})

test('it repeats a stalled run without the pause', async () => {
  const old = await handOverAfter(coordinationError('TRANSACTION_ABORTED', 'aborted', { role: 'billing' }))
  expect([calls, await attempts()]).toEqual([[2], ['interrupted 1', 'done 2']])
  await clock.settle(old.close())
})
