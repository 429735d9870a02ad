/** What `gracefulShutdown` does to the calls that its own process has made. */
import { expect, test } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import { gracefulShutdown } from '../../src/index.js'
import { clock } from '../support/memory.js'
import { connected, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

test.each([
  [3_000, ['done', 'CLOSED']],
  [9_000, ['COMMIT_UNKNOWN', 'CLOSED']],
])('with an earlier call of %i ms and a later one, a shutdown of 10 s gives %j', async (ms, outcomes) => {
  await served()
  const caller = processOf('caller')
  const accounts = connected(caller)
  const callFor = (name: string, takesMs: number): Promise<unknown> => {
    const slow = script(() => sleep(clock, takesMs).then(() => 'done'))
    return accounts
      .get(name)
      .run(slow)
      .catch(({ code }) => code)
  }
  const earlier = callFor('carol', ms)
  const stopped = gracefulShutdown({ client: caller.client, signals: [], timeoutMs: 10_000 })()
  await clock.advance(100)
  const later = callFor('dave', ms + 3_000)
  await clock.settle(stopped)
  expect(await Promise.all([earlier, later])).toEqual(outcomes)
})
