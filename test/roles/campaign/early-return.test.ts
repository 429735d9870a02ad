/** A leader's function that returns: when that is an error, and when it is not. */
import { createServer } from 'node:http'
import { beforeEach, describe, expect, test } from 'vitest'
import { type CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, failure, newClient, pause, until, useCluster } from '../../support/memory.js'

useCluster()

let client: CoordinationClient
beforeEach(() => {
  client = newClient({ logger: silentLogger })
})

const rows = [{ stop: 'Main Street', unref: 1 }, null]
const handle = { unref() {} }

const refusal = {
  code: 'CONFIG',
  message: expect.stringMatching(/'poller' returned while.*\{ start, stop \}.*acquire\(\).*leadership\.resign\(\)/),
}

describe.each(['reject', 'retry'] as const)('with onError %s', (onError) => {
  test.each<[string, (leadership: Leadership) => Promise<void>]>([
    ['at once', async () => {}],
    ['after it has awaited a start', () => pause(200)],
    ['with a listener that stops its worker', async ({ signal }) => signal.addEventListener('abort', () => {})],
    ['after many leases', () => pause(100_000)],
  ])('a function that returns %s is refused in each replica, which is then unhealthy', async (_, work) => {
    const replicas = [client, newClient(), newClient()]
    const ends = replicas.map((one) => one.lead('poller', work, { onError }).catch((error: unknown) => error))
    await clock.advance(310_000)
    expect(await Promise.all(ends)).toMatchObject([refusal, refusal, refusal])
    for (const one of replicas) {
      expect(one.health()).toMatchObject({ isHealthy: false, roles: [{ activity: 'stopped', lastError: refusal }] })
    }
    expect(await clock.settle(client.describe('poller'))).toMatchObject({ state: 'vacant' })
  })
})

test.each<[string, () => unknown]>([
  ['a timer', () => setInterval(() => {}, 2 ** 30).unref()],
  ['a server', () => createServer()],
  ['a list of timers', () => [1, 2].map(() => setTimeout(() => {}, 0))],
  ['a worker', () => ({ start() {}, stop() {} })],
  ['a subscription', () => ({ unsubscribe() {} })],
  ['a function that cleans up', () => () => {}],
])('%s is no result, and is refused in each replica', async (_, start) => {
  const ends = [client, newClient({ logger: silentLogger })].map((one) =>
    one.lead('poller', async () => start(), { onError: 'retry' }).catch((error: unknown) => error),
  )
  expect(await clock.settle(Promise.all(ends))).toMatchObject([refusal, refusal])
  expect(client.health().isHealthy).toBe(false)
})

test('one role of four rejects their Promise.all', async () => {
  const sound = ['a', 'b', 'c'].map((role) => client.lead(role, ({ signal }) => aborted(signal)))
  expect(await failure(Promise.all([...sound, client.lead('poller', () => pause(1_000))]))).toMatchObject(refusal)
  expect(client.health().roles.filter(({ isHealthy }) => !isHealthy)).toMatchObject([{ role: 'poller' }])
})

test('a return is refused although Kafka does not confirm the resignation', async () => {
  const link = cluster.link()
  const leading = newClient({ kafka: link, logger: silentLogger }).lead('poller', async () => link.cut())
  expect(await failure(leading)).toMatchObject(refusal)
})

test.each<[string, (leadership: Leadership) => Promise<unknown>, unknown]>([
  ['a value', async () => false, false],
  ['a list', async () => rows, rows],
  ['a handle after it has resigned', (leadership) => leadership.resign().then(() => handle), handle],
  ['null', async () => null, null],
  ['after it has resigned', async (leadership) => void (await leadership.resign()), undefined],
  ['while it resigns', async (leadership) => void leadership.resign(), undefined],
])('a function may return %s', async (_, work, value) => {
  expect(await clock.settle(client.lead('poller', work))).toBe(value)
  expect(client.health()).toMatchObject({ isHealthy: true, roles: [] })
})

describe('a function that stops before its signal aborts', () => {
  test('competes again if it has seen that no lease is left', async () => {
    let terms = 0
    const work = async (leadership: Leadership): Promise<void> => {
      if (++terms > 1) return await aborted(leadership.signal)
      clock.stepWall(60_000)
      expect([leadership.remainingMs(), leadership.signal.aborted]).toEqual([0, false])
    }
    const leading = client.lead('poller', work)
    await until(() => terms === 2, 60_000)
    await clock.settle(Promise.all([client.close(), leading]))
  })

  test('competes again if it has learnt elsewhere that it was deposed', async () => {
    let terms = 0
    const work = async ({ signal }: Leadership): Promise<void> => {
      if (++terms > 1) return await aborted(signal)
      await cluster.mint('poller')
      expect(signal.aborted).toBe(false)
    }
    const leading = client.lead('poller', work)
    await until(() => terms === 2, 90_000)
    await clock.settle(Promise.all([client.close(), leading]))
  })

  test('is no error once a shutdown has begun', async () => {
    const stop = gracefulShutdown({ client, server: createServer(), signals: [] })
    const seen = await clock.settle(client.lead('poller', async () => void stop()))
    expect([seen, await clock.settle(stop())]).toEqual([undefined, { isClean: true, cutRequests: 0 }])
  })

  test('is no error if the caller aborts during the resignation', async () => {
    const stop = new AbortController()
    const work = async (): Promise<void> => {
      cluster.rule({ api: 'InitProducerId' }, { do: 'delay', ms: 100 })
      clock.setTimer(10, () => stop.abort())
    }
    expect(await clock.settle(client.lead('poller', work, { signal: stop.signal }))).toBeUndefined()
    expect(client.health().isHealthy).toBe(true)
  })
})
