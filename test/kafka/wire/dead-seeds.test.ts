/** Dead addresses at the head of the broker list, in virtual time. `dead-seeds.live.test.ts` has real sockets. */
import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../support/logger.js'
import { clock, durationOf, failure, freshCluster, newClient, useCluster } from '../../support/memory.js'
import { type Dials, virtualKafka } from './virtual-sockets.js'

useCluster({ brokers: 1 })

async function clientWith(dials: Dials, delayOf: Parameters<typeof virtualKafka>[0] = () => 1) {
  await clock.settle(newClient().acquire('creates-the-topic'))
  return newClient({ kafka: virtualKafka(delayOf, dials), logger: silentLogger })
}

describe.each([false, true])('with SASL: %s', (hasSasl) => {
  test.each<[NonNullable<Dials['dead']>, number]>([
    [['silent'], 1_000],
    [['unreachable'], 1_000],
    [['silent', 'unreachable'], 2_000],
    [['silent', 'silent', 'silent'], 4_000],
    [['unreachable', 'unreachable', 'unreachable'], 4_000],
    [['silent', 'refused', 'silent'], 4_000],
  ])('behind %j, describe and tryAcquire take at most %i ms', async (dead, ms) => {
    const [observer, candidate] = [
      await clientWith({ dead, hasSasl }),
      newClient({ kafka: virtualKafka(() => 1, { dead, hasSasl }) }),
    ]
    expect(await durationOf(observer.describe('role'))).toBeLessThan(ms)
    expect(await durationOf(candidate.tryAcquire('role').then((won) => expect(won).toBeDefined()))).toBeLessThan(ms)
  })
})

test('a slow log-in is not dialled twice', async () => {
  const dialled: number[] = []
  const onDial = (port: number): void => void dialled.push(port)
  const client = await clientWith({ hasSasl: true, onDial }, ({ api }) => (api === 'SaslAuthenticate' ? 1_500 : 1))
  const described = client.describe('role')
  await clock.advance(2_900)
  expect(dialled).toHaveLength(1)
  await clock.settle(described)
})

test('a slow connection is used once it opens, although a later dial has begun', async () => {
  const apis: string[] = []
  const client = await clientWith({ connectMs: 2_000 }, ({ api = '' }) => apis.push(api) && 1)
  void client.describe('role')
  await clock.advance(2_100)
  expect(apis).toContain('Metadata')
})

test('a slow first broker is used, although the second one refuses the password sooner', async () => {
  freshCluster({ brokers: 2 })
  const client = await clientWith({ hasSasl: true, refusing: 2 }, ({ nodeId }) => (nodeId === 1 ? 700 : 1))
  expect(await clock.settle(client.prepareTopic())).toMatchObject({ topic: '__coordination_state' })
})

test('a wrong password behind a dead entry is reported within 2 s', async () => {
  const client = await clientWith({ hasSasl: true, refusing: 1, dead: ['silent'] })
  const startedAt = clock.monotonicNow()
  expect(await failure(client.describe('role'))).toMatchObject({ code: 'UNAUTHORIZED' })
  expect(clock.monotonicNow() - startedAt).toBeLessThan(2_000)
})

test('an outage of ten minutes leaves few sockets open, and closing ends them', async () => {
  const sockets: { destroyed: boolean }[] = []
  const client = await clientWith({ onDial: (_, socket) => void sockets.push(socket) }, () => Infinity)
  const open = (): number => sockets.filter(({ destroyed }) => !destroyed).length
  void client.acquire('role').catch(() => undefined)
  for (let second = 0; second < 600; second += 4) {
    await clock.advance(4_000)
    expect(open()).toBeLessThanOrEqual(6)
  }
  await clock.settle(client.close())
  expect(open()).toBe(0)
})
