/** The terms that the console gives for a leader that crashed or resigned, on virtual time. */
import { expect, onTestFinished, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { cachedHistories, timelineOf } from '../../../src/cli/console/histories.js'
import { RoleRegistry } from '../../../src/cli/console/role-registry.js'
import { clock } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'
import { FakeClient } from './fake-client.js'

useProcesses()

function startWatching() {
  const { client } = startProcess('console')
  const registry = new RoleRegistry(clock, () => undefined)
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const historyOf = cachedHistories(client, clock, stop.signal)
  async function follow(): Promise<void> {
    for await (const status of client.watch('orders')) registry.putWatched(status)
  }
  follow().catch(() => undefined)
  async function timeline() {
    await clock.advance(500)
    const { terms } = await clock.settle(historyOf('orders', registry.view('orders')?.changedAt))
    return timelineOf(terms, registry.terms('orders'))
  }
  return { registry, timeline }
}

async function leaderOf25Seconds(onAcquired?: () => void) {
  const leader = startProcess('ann')
  const leadership = await clock.settle(leader.client.acquire('orders'))
  onAcquired?.()
  await clock.advance(25_000)
  const { lease } = await clock.settle(leader.client.describe('orders'))
  return {
    leader,
    leadership,
    grantedAt: Number(lease?.grantedAt),
    renewedAt: expect.closeTo(Number(lease?.grantedAt), -3),
  }
}

test('a crashed leader is silent from its last renewal to its successor, also after compaction', async () => {
  const standbys: Promise<unknown>[] = []
  const { leader, renewedAt } = await leaderOf25Seconds(() =>
    standbys.push(startProcess('bob').client.acquire('orders')),
  )
  const { registry, timeline } = startWatching()
  killProcess(leader)
  expect((await timeline())[0]).not.toHaveProperty('silentSince')
  await clock.settle(Promise.all(standbys))
  const [bob, ann] = await timeline()
  expect(bob).not.toHaveProperty('silentSince')
  expect(ann).toMatchObject({ holder: 'ann', ending: 'succeeded', endedAt: bob?.beganAt })
  expect(Number(ann?.silentSince)).toEqual(renewedAt)
  expect(Number(timelineOf([], registry.terms('orders'))[1]?.silentSince)).toEqual(renewedAt)
})

test('a new console shows at once since when a dead leader without a standby is silent', async () => {
  const { leader, renewedAt } = await leaderOf25Seconds()
  killProcess(leader)
  await clock.advance(600_000)
  const [ann] = await startWatching().timeline()
  expect(ann).toMatchObject({ ending: 'expired', beganExact: true })
  expect(Number(ann?.silentSince)).toEqual(renewedAt)
})

test('a leader that resigns between two renewals was not silent', async () => {
  const { leadership, grantedAt } = await leaderOf25Seconds()
  const { timeline } = startWatching()
  await clock.advance(grantedAt + 19_000 - clock.wallNow())
  await clock.settle(leadership.resign())
  const [ann] = await timeline()
  expect(ann).toMatchObject({ ending: 'vacated' })
  expect(ann).not.toHaveProperty('silentSince')
})

test('a reading that outlasts a request serves the next one, although the role has changed', async () => {
  const client = new FakeClient()
  client.history = () => sleep(clock, 15_000).then(() => [])
  const historyOf = cachedHistories(client, clock, new AbortController().signal)
  expect(await clock.settle(historyOf('orders', 1))).toHaveProperty('problem')
  await clock.advance(6_000)
  expect(await clock.settle(historyOf('orders', 2))).toEqual({ terms: [] })
})
