/** What `describe` and `roles` tell a new process, with and without `waitMs`. */
import { describe, expect, onTestFinished, test } from 'vitest'
import type { CoordinationClient, DescribeOptions } from '../../../src/index.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

const leaseMs = 30_000

async function observerOf(fate: 'live' | 'dead'): Promise<CoordinationClient> {
  freshCluster()
  const link = cluster.link()
  const [leader, observer] = [newClient({ kafka: link, memberId: 'pod-1' }), newClient()]
  onTestFinished(async () => void (await clock.settle(Promise.all([leader.close(), observer.close()]))))
  await clock.settle(leader.acquire('orders', { leaseMs }))
  if (fate === 'dead') link.cut()
  await clock.advance(3 * leaseMs + 1_000)
  return observer
}

describe.each(['describe', 'roles'])('%s', (call) => {
  const ask = async (client: CoordinationClient, options: DescribeOptions) =>
    call === 'roles' ? (await client.roles(options))[0] : await client.describe('orders', options)

  test.each([
    ['live', {}, 'held', 0],
    ['dead', {}, 'expired', 0],
    ['live', { waitMs: leaseMs }, 'held', leaseMs / 3],
    ['dead', { waitMs: leaseMs }, 'expired', leaseMs],
    ['dead', { waitMs: Number.POSITIVE_INFINITY, timeoutMs: 1_000 }, 'expired', leaseMs],
    ['dead', { waitMs: 1_100 }, 'unproven', 1_100],
  ] as const)('calls a %s leader, with %o, %s within %d ms', async (fate, options, state, withinMs) => {
    const observer = await observerOf(fate)
    const startedAt = clock.monotonicNow()
    expect(await clock.settle(ask(observer, options))).toMatchObject({ state, holder: 'pod-1' })
    expect(clock.monotonicNow() - startedAt).toBeLessThan(withinMs + 300)
  })

  test.each(['signal', 'close'])('ends its wait by %s', async (way) => {
    const observer = await observerOf('dead')
    const stop = new AbortController()
    const ended = ask(observer, { waitMs: leaseMs, signal: stop.signal }).catch((error: unknown) => error)
    await clock.advance(1_100)
    if (way === 'signal') stop.abort({ code: 'MINE' })
    else void observer.close()
    expect(await ended).toMatchObject({ code: way === 'signal' ? 'MINE' : 'CLOSED' })
  })

  test('refuses a negative wait', async () => {
    await expect(ask(await observerOf('live'), { waitMs: -1 })).rejects.toMatchObject({ code: 'CONFIG' })
  })
})
