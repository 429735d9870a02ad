/** Failures of fencing tokens: a take-over sent as a recovery, epochs that run out, ids that the broker forgets, epoch bumps by strangers. */
import { beforeEach, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { Leadership } from '../../../src/index.js'
import { clock, cluster, durationOf } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { commands } from './commands.js'

const role = 'prod.orders'

useProcesses()
beforeEach(() => {
  cluster.createTopic('commands')
})

/** The next member leads once the last one is silent; every earlier leader is refused from then on. */
async function succession(count: number): Promise<readonly Leadership[]> {
  const terms: Leadership[] = []
  for (let index = 0; index < count; index += 1) {
    const { client, link } = startProcess(`member-${index}`)
    terms.push(await clock.settle(client.acquire(role)))
    link.silence()
  }
  return terms
}

function expectRising(terms: readonly Leadership[]): void {
  for (const [index, { term }] of terms.entries()) expect(term > (terms[index - 1]?.term ?? -1n)).toBe(true)
}

test.each([0n, 4_001n])(
  'each take-over gets a token of its own where the first producer id is %d',
  async (producerId) => {
    if (producerId > 0n) cluster.assumeTransactionalId(role, { producerId, producerEpoch: 0 })
    const bumped = cluster.rule({ api: 'InitProducerId', times: 100 }, { do: 'delay', ms: 0 })
    const terms = await succession(3)
    expect(bumped.treated[0]?.request).toMatchObject({ transactionalId: role, producerId: -1n, producerEpoch: -1 })
    expectRising(terms)
    expect(new Set(terms.map(({ token }) => String(token))).size).toBe(3)
  },
)

test('terms rise while the epochs of the producer id run out', async () => {
  const first = await succession(1)
  await clock.advance(60_000)
  cluster.ageTransactionalId(role, 32_760)
  const terms = [...first, ...(await succession(8))]
  expectRising(terms)
  expect(new Set(terms.map(({ token }) => token.producerId)).size).toBeGreaterThan(1)
})

test('an id that the coordinator forgets costs its leader the term, and the next term is greater', async () => {
  const leader = startProcess('leader')
  const leadership = await clock.settle(leader.client.acquire(role))
  cluster.forgetTransactionalId(role)
  const write = leadership.send({ topic: 'commands', messages: [{ value: 'lost' }] })
  expect(await durationOf(write.catch(() => {}))).toBeLessThan(5_000)
  await expect(write).rejects.toMatchObject({ code: 'FENCED' })
  const next = await clock.settle(leader.client.acquire(role))
  expectRising([leadership, next])
  expect(next.token.producerEpoch).toBeLessThanOrEqual(1)
  expect(commands()).toEqual([])
})

test('a stranger that bumps the epoch and writes no lease costs one term, and `lead` leads again', async () => {
  const { client } = startProcess('worker')
  const terms: Leadership[] = []
  const ending = new AbortController()
  const leading = client.lead(
    role,
    async (leadership) => {
      terms.push(leadership)
      while (!leadership.signal.aborted) {
        await leadership.send({ topic: 'commands', messages: [{ value: 'work' }] })
        await sleep(clock, 1_000)
      }
    },
    { signal: ending.signal },
  )
  await clock.advance(1_000)
  await clock.settle(cluster.mint(role))
  await clock.advance(60_000)
  expect(terms).toHaveLength(2)
  expectRising(terms)
  expect(terms[0]?.signal.reason).toMatchObject({ code: 'FENCED' })
  expect(terms[1]?.signal.aborted).toBe(false)
  ending.abort()
  await clock.settle(leading)
})

test('nobody leads before the first lease is committed and the log up to it is read', async () => {
  const refused = cluster.rule({ api: 'Produce', skip: 1, times: 3 }, { do: 'answer', errorCode: 6 })
  // The first poll brings the registration, the second one the lease.
  const unread = cluster.rule({ api: 'Fetch', skip: 1 }, { do: 'delayAnswer', ms: 2_000 })
  cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 1_000 })
  const leadership = await clock.settle(startProcess('leader').client.acquire(role))
  expect([refused.treated.length, unread.treated.length]).toEqual([3, 1])
  expect(clock.monotonicNow()).toBeGreaterThan(3_000)
  const committed = cluster.committed('__coordination_state').map(({ offset }) => offset)
  expect(committed).toContain(leadership.term)
  const status = await clock.settle(startProcess('observer').client.describe(role))
  expect(status).toMatchObject({ holder: 'leader', term: leadership.term, termExact: true })
})
