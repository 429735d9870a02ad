/** What `gracefulShutdown` reports of the work that it cuts off, on virtual time. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import { Fleet } from '../../src/fleet/index.js'
import { type CoordinationClient, gracefulShutdown } from '../../src/index.js'
import type { Leadership } from '../../src/roles/term/leadership.js'
import { clock, cluster, pause, record, until, useCluster, watchedClient, withOrders } from '../support/memory.js'

useCluster(withOrders)

type Work = (given: { readonly signal: AbortSignal }) => Promise<void>
type Begin = (client: CoordinationClient, work: Work) => Promise<unknown>

const initial = () => ({ count: 0 })
const stopOf = (client: CoordinationClient, timeoutMs = 10_000) => gracefulShutdown({ client, signals: [], timeoutMs })

async function opened<State, Stored>(fleet: Fleet<State, Stored>) {
  await fleet.join()
  return await fleet.open('acme')
}

const ofRoles: readonly [string, string, Begin][] = [
  ['lead', "role 'job'", (client, work) => client.lead('job', work)],
  ['schedule', "role 'job'", (client, work) => client.schedule('job', '* * * * * *', work)],
  ['runOncePer', "role 'job'", async (client, work) => client.runOncePer(await client.acquire('job'), 60_000, work)],
  ['a shard', "shard 'f/set/0'", (client, work) => new Fleet({ client, name: 'f' }).lead('set', 1, work)],
]

const ofEntities = (['here', 'partition'] as const).flatMap((placement): [string, string, Begin][] => {
  const common = { name: 'f', placement, durable: { initial, partitions: 1 } }
  return [
    [
      `start (${placement})`,
      "`start` of the entity 'f/acme'",
      (client, start) => opened(new Fleet({ ...common, client, start })),
    ],
    [
      `an update (${placement})`,
      "`receive` of the entity 'f/acme'",
      async (client, work) => (await opened(new Fleet({ ...common, client }))).update((_, turn) => work(turn)),
    ],
  ]
})

const receive: Begin = async (client, work) => {
  const fleet = new Fleet({
    client,
    name: 'f',
    placement: 'partition',
    durable: { initial, partitions: 1, receive: (_state, _message, turn) => work(turn) },
  })
  await (await opened(fleet)).send(fleet.message('acme', 'hello'))
}

describe.each([...ofRoles, ...ofEntities, ['receive', "`receive` of the entity 'f/acme'", receive] as const])(
  '%s',
  (_name, named, begin) => {
    async function shutdownDuring(work: Work) {
      const { client, warnings } = watchedClient()
      let hasBegun = false
      begin(client, (given) => {
        hasBegun = true
        return work(given)
      }).catch(() => undefined)
      await until(() => hasBegun, 60_000)
      const { isClean } = await clock.settle(stopOf(client)())
      return { isClean, reports: warnings.filter((warning) => warning.includes('shutdown cut off')) }
    }

    test('of 15 s makes a shutdown of 10 s unclean, and is named', async () => {
      const outcome = await shutdownDuring(() => pause(15_000))
      expect(outcome).toEqual({ isClean: false, reports: [expect.stringContaining(named)] })
    })

    test('that stops at its signal leaves the shutdown clean', async () => {
      expect(await shutdownDuring(({ signal }) => sleep(clock, 15_000, signal))).toEqual({ isClean: true, reports: [] })
    })
  },
)

test.each([
  ['here', 100, true],
  ['here', 15_000, false],
  ['partition', 100, true],
  ['partition', 15_000, false],
] as const)('placement %s, `finish` of %d ms: clean is %s', async (placement, ms, isClean) => {
  const { client, warnings } = watchedClient()
  const fleet = new Fleet({ client, name: 'f', placement, durable: { initial }, finish: () => pause(ms) })
  await (await clock.settle(opened(fleet))).close()
  await (await clock.settle(fleet.open('other'))).close()
  expect(await clock.settle(stopOf(client)())).toEqual({ cutRequests: 0, isClean })
  expect(warnings.some((warning) => /`finish` of the entity 'f\/\w+' and 1 more/.test(warning))).toBe(!isClean)
})

test('a `finish` that ends after its entity was released counts as cut off', async () => {
  const { client } = watchedClient()
  await (await clock.settle(opened(new Fleet({ client, name: 'f', finish: () => pause(8_200) })))).close()
  void client.lead('job', () => pause(9_500))
  await clock.advance(1_000)
  expect(await clock.settle(stopOf(client)())).toMatchObject({ isClean: false })
})

test.each([
  ['its time has run out', (answer: Promise<unknown>) => answer],
  ['its member has left', (_: unknown, fleet: { leave(): Promise<void> }) => fleet.leave()],
])('a function that hangs, and was given up earlier because %s, leaves the shutdown clean', async (_, givenUp) => {
  const { client } = watchedClient()
  const fleet = new Fleet({ client, name: 'f', durable: { initial } })
  const entity = await clock.settle(opened(fleet))
  const answer = entity.update(() => new Promise(() => undefined)).catch(() => undefined)
  await clock.settle(givenUp(answer, fleet))
  expect(await clock.settle(stopOf(client)())).toMatchObject({ isClean: true })
})

test('a work that awaits the shutdown is not cut off by it', async () => {
  const { client } = watchedClient()
  const stop = stopOf(client)
  await clock.settle(client.lead('job', stop))
  expect(await clock.settle(stop())).toMatchObject({ isClean: true })
})

test('an outage of Kafka alone leaves the shutdown clean', async () => {
  const link = cluster.link()
  const { client } = watchedClient({ kafka: link })
  for (const placement of ['here', 'partition'] as const) {
    const fleet = new Fleet({ client, name: placement, placement, durable: { initial }, finish: () => undefined })
    await (await clock.settle(opened(fleet))).close()
  }
  void client.schedule('job', '* * * * * *', async () => undefined)
  await clock.advance(3_000)
  link.cut()
  await clock.advance(1_500)
  expect(await clock.settle(stopOf(client)())).toMatchObject({ isClean: true })
})

describe.each([4_000, 20_000])('while Kafka is frozen, a shutdown of %d ms', (timeoutMs) => {
  const sending = async (given: { readonly signal: AbortSignal }): Promise<void> => {
    while (!given.signal.aborted) await (given as Leadership).send(record('tick')).then(() => pause(50))
  }
  async function isClean(begin: Begin, work: Work): Promise<boolean> {
    const { client } = watchedClient()
    begin(client, work).catch(() => undefined)
    await clock.advance(10_000)
    cluster.pauseBroker(1)
    await clock.advance(100)
    return (await clock.settle(stopOf(client, timeoutMs)())).isClean
  }

  test.each(ofRoles)('is clean if %s only waits for Kafka', async (_name, _named, begin) => {
    expect(await isClean(begin, sending)).toBe(true)
  })

  test.each(ofRoles)('is not clean if %s hangs', async (_name, _named, begin) => {
    expect(await isClean(begin, () => pause(600_000))).toBe(false)
  })
})
