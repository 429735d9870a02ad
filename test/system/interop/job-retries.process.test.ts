/**
 * A run that pauses moves between the last release and this build, as in a rolling deploy or a rollback. And an idle job
 * costs no more than in that release.
 */
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import * as current from '../../../src/index.js'
import { advanceTo, attempts, dueAt, type Job, useNight } from '../../jobs/nightly.js'
import { tell } from '../../support/form.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, newClient } from '../../support/memory.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'

let released: typeof current
let releasedError: typeof coordinationError

useNight()
beforeAll(async () => {
  await buildOlder(lastRelease)
  const load = (path: string) => import(pathToFileURL(projectPath('build', olderPath(lastRelease, path))).href)
  released = await load('src/index.js')
  releasedError = (await load('src/base/errors.js')).coordinationError
  // It loads the parser of cron, so that virtual time does not run past that.
  await load('src/testing/clock.js')
}, 300_000)

/** Starts a replica whose attempts end with the error that `errorOf` makes, if any. */
function replica(build: typeof current, memberId: string, starts: number[], errorOf?: () => Error) {
  const client = new build.CoordinationClient({ kafka: cluster, runtime: clock, memberId, logger: silentLogger })
  const job: Job = async () => {
    starts.push(Math.floor((clock.wallNow() - dueAt) / 1_000))
    if (errorOf) throw errorOf()
  }
  void client.schedule('billing', '0 3 * * *', job, { onError: 'retry' })
  return client
}

describe.each([
  ['the last release', 'this build'],
  ['this build', 'the last release'],
] as const)('after an attempt under %s, a leader of %s', (from, to) => {
  test.each(['failed', 'interrupted'] as const)(
    'keeps the pause of a run that is %s, and repeats it',
    async (outcome) => {
      const builds = { 'the last release': released, 'this build': current }
      // Each build takes only its own errors for those of the library.
      const stall = from === 'this build' ? coordinationError : releasedError
      const errorOf = () =>
        outcome === 'failed'
          ? new Error('the API is down')
          : stall('TRANSACTION_ABORTED', 'aborted', { role: 'billing' })
      const starts: number[] = []
      const first = replica(builds[from], 'first', starts, errorOf)
      await advanceTo(1)
      await clock.settle(first.close())
      const second = replica(builds[to], 'second', starts)
      await advanceTo(60)
      await clock.settle(second.close())
      expect([starts, await attempts()]).toEqual([
        [0, 10],
        [`${outcome} 1`, 'done 2'],
      ])
    },
  )
})

test.each([
  ['without orders', []],
  ['after orders', ['trigger', 'pause', 'resume']],
  ['in a pause', ['pause']],
] as const)('two idle replicas %s send no more requests than those of the last release', async (state, orders) => {
  async function requestsOf(build: typeof current): Promise<number> {
    const replicas = ['first', 'second'].map((memberId) => replica(build, memberId, []))
    await clock.advance(60_000)
    if (build === current) {
      const operator = newClient()
      for (const verb of orders) await clock.settle<unknown>(operator[verb]('billing'))
      await clock.settle(operator.close())
    }
    await clock.advance(600_000)
    let count = 0
    // The rule only counts, because it matches no request.
    const counter = cluster.rule({ when: () => ++count < 0 }, { do: 'dropAnswer' })
    await clock.advance(3_600_000)
    counter.remove()
    await clock.settle(Promise.all(replicas.map((client) => client.close())))
    return count
  }
  const [before, now] = [await requestsOf(released), await requestsOf(current)]
  tell(`Requests of an idle job in an hour, ${state}: ${now}, against ${before} in ${lastRelease.version}`)
  expect(now).toBeGreaterThan(0)
  expect(now).toBeLessThanOrEqual(before)
})
