/** The console's count of terms among hundreds of roles: how soon it is current, and how much it reads. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { recentTerms } from '../../../src/cli/console/recent-terms.js'
import { RoleRegistry } from '../../../src/cli/console/role-registry.js'
import { termsByPartition } from '../../../src/cli/console/term-log.js'
import { internalsOf } from '../../../src/client/internals.js'
import type { CoordinationClient } from '../../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

useCluster()
// Hundreds of elections take many seconds on a busy machine.
vi.setConfig({ testTimeout: 120_000 })

async function startCounting(partitions: number) {
  const client = newClient({ partitions })
  const registry = new RoleRegistry(clock, () => undefined)
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const recent = recentTerms(registry, termsByPartition(internalsOf(client)), clock, stop.signal)
  async function follow(): Promise<void> {
    for await (const status of client.watch()) registry.putWatched(status)
  }
  follow().catch(() => undefined)
  await clock.advance(1_000)
  const seen = { scans: 0 }
  cluster.rule(
    {
      when: ({ request }) => {
        // Each scan first asks where its partition begins.
        if (request.api === 'ListOffsets' && request.topics[0]?.partitions[0]?.at === 'earliest') seen.scans += 1
        return false
      },
    },
    { do: 'delay', ms: 0 },
  )
  async function poll(times: number): Promise<number> {
    await clock.advance(2_000)
    const before = seen.scans
    for (let count = 0; count < times; count++) await clock.settle(recent.refresh(registry.statuses()))
    return seen.scans - before
  }
  return { poll, countOf: (role: string) => registry.view(role)?.recent?.starts.size }
}

async function takeAndRelease(client: CoordinationClient, roles: readonly string[]): Promise<void> {
  const terms = await clock.settle(Promise.all(roles.map((role) => client.acquire(role))))
  await clock.advance(200)
  await clock.settle(Promise.all(terms.map((term) => term.resign())))
}

const locks = Array.from({ length: 300 }, (_, index) => `lock-${index}`)

test.each([16, 64])(
  'a failing role is current at the next poll after 300 locks in %i partitions',
  async (partitions) => {
    const { poll, countOf } = await startCounting(partitions)
    const client = newClient()
    await takeAndRelease(client, ['failing'])
    await poll(1)
    await takeAndRelease(client, locks)
    await poll(1)
    for (let term = 2; term <= 5; term++) {
      await takeAndRelease(client, ['failing'])
      await poll(1)
      expect(countOf('failing')).toBe(term)
    }
  },
)

test('300 new roles take one scan of each partition', async () => {
  const { poll, countOf } = await startCounting(16)
  await takeAndRelease(newClient(), locks)
  expect(await poll(2)).toBe(16)
  expect(locks.map(countOf)).toEqual(locks.map(() => 1))
  await clock.advance(60_000)
  expect(await poll(2)).toBe(0)
})

test('roles that fail all the time keep no other role from being counted', async () => {
  const { poll, countOf } = await startCounting(32)
  const client = newClient()
  const failing = locks.slice(0, 100)
  await takeAndRelease(client, failing)
  await takeAndRelease(client, ['calm'])
  for (let round = 0; round < 7; round++) {
    await takeAndRelease(client, failing)
    expect(await poll(1)).toBe(10)
  }
  expect(countOf('calm')).toBe(1)
})
