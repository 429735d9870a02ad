/** A message with inner calls that moves between the last release and this build, as in a rolling deploy. */
import { pathToFileURL } from 'node:url'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { type CallOptions, defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { endpointOf } from '../../../src/entities/owner/endpoint.js'
import { CoordinationClient } from '../../../src/index.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, useCluster, withDelays } from '../../support/memory.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'

const current = { CoordinationClient, defineEntity, MemoryNetwork, endpointOf, internalsOf }
let released: typeof current
let carrier: { isUp: boolean; parcels: number }

useCluster(withDelays)
beforeEach(() => {
  carrier = { isUp: false, parcels: 0 }
})
beforeAll(async () => {
  await buildOlder(lastRelease)
  const load = (path: string) => import(pathToFileURL(projectPath('build', olderPath(lastRelease, path))).href)
  const paths = [
    'src/index.js',
    'src/entities/index.js',
    'src/testing/memory-network.js',
    'src/testing/clock.js',
    'src/entities/owner/endpoint.js',
    'src/client/internals.js',
  ]
  released = Object.assign({}, ...(await Promise.all(paths.map(load))))
  // The cluster is of this build, so the release has to take its failures for its own.
  const older = await load('src/kafka/requests/connection.js')
  const isFailure = (error: unknown): boolean =>
    error instanceof RequestFailure ||
    Object.prototype.isPrototypeOf.call(older.RequestFailure.prototype, Object(error))
  Object.defineProperty(older.RequestFailure, Symbol.hasInstance, { value: isFailure })
}, 300_000)

async function member(build: typeof current, memberId: string) {
  const common = { partitions: 1, initial: () => ({ paid: 0 }) }
  const Account = build.defineEntity({
    ...common,
    name: 'accounts',
    methods: { charge: (state, cents: number) => (state.paid += cents) },
    reads: { paid: (state) => state.paid },
  })
  const Order = build.defineEntity({
    ...common,
    name: 'orders',
    retry: { pausesMs: [60_000] },
    methods: {
      place: (_state, _input: undefined, turn: MethodTurn): void => turn.send(Order.message('o').checkout()),
      async checkout(_state, _input: undefined, turn: MethodTurn): Promise<void> {
        await turn.of(Account).get('ann').charge(10)
        if (!carrier.isUp) throw new Error('503')
        carrier.parcels += 1
      },
    },
  })
  const client = new build.CoordinationClient({ kafka: cluster, runtime: clock, memberId, logger: silentLogger })
  new build.MemoryNetwork().attach(client)
  const [accounts, orders] = await clock.settle(Promise.all([Account.serve({ client }), Order.serve({ client })]))
  return {
    place: () => clock.settle(orders.get('o').place()),
    async closeAfter(ms: number) {
      await clock.advance(ms)
      const paid = await clock.settle(accounts.get('ann').paid())
      await clock.settle(client.close())
      return `${paid} for ${carrier.parcels}`
    },
  }
}

test.each([
  ['the last release', 'this build'],
  ['this build', 'the last release'],
] as const)('a message that %s has left in a retry goes on under %s, and charges once', async (from, to) => {
  const builds = { 'the last release': released, 'this build': current }
  const first = await member(builds[from], 'first')
  await first.place()
  expect(await first.closeAfter(5_000)).toBe('10 for 0')
  const second = await member(builds[to], 'second')
  // The charge's id expires, so only the stored outcome prevents a second charge.
  await clock.advance(700_000)
  carrier.isUp = true
  expect(await second.closeAfter(61_000)).toBe('10 for 1')
})

/** Serves the gate or the order that polls it. The processes of one `network` reach each other, whatever their build. */
async function pollMember(
  build: typeof current,
  network: MemoryNetwork,
  serves: 'gate' | 'order',
  options: CallOptions = {},
) {
  const common = { partitions: 1, initial: () => ({}) }
  const Gate = build.defineEntity({ ...common, name: 'gates', methods: { isOpen: async () => carrier.isUp } })
  const Order = build.defineEntity({
    ...common,
    name: 'orders',
    methods: {
      place: (_state, _input: undefined, turn: MethodTurn): void => turn.send(Order.message('o').checkout()),
      async checkout(_state, _input: undefined, turn: MethodTurn): Promise<void> {
        if (await turn.of(Gate).get('north').isOpen(undefined, options)) carrier.parcels += 1
        else turn.postpone({ afterMs: 10_000 })
      },
    },
  })
  const settings = { kafka: cluster, runtime: clock, logger: silentLogger }
  // `attach` takes only a client of this build, so an idle one lends its end of the network.
  const lender = new CoordinationClient(settings)
  network.attach(lender)
  const client = new build.CoordinationClient(settings)
  build.endpointOf(build.internalsOf(client), endpointOf(internalsOf(lender)).network)
  const orders = serves === 'order' ? await clock.settle(Order.serve({ client })) : undefined
  if (serves === 'gate') await clock.settle(Gate.serve({ client }))
  return {
    place: () => clock.settle(Promise.resolve(orders?.get('o').place())),
    isHealthyAfter: (ms: number) => clock.advance(ms).then(() => orders?.fleet.health().isHealthy),
    close: () => clock.settle(Promise.all([client.close(), lender.close()])),
  }
}

test('a gate of the last release answers each repeated call of this build anew', async () => {
  const network = new MemoryNetwork()
  const gate = await pollMember(released, network, 'gate')
  const order = await pollMember(current, network, 'order', { onRetry: 'repeat' })
  await order.place()
  await clock.advance(45_000)
  carrier.isUp = true
  expect([await order.isHealthyAfter(15_000), carrier.parcels]).toEqual([true, 1])
  await order.close()
  await gate.close()
})

test('a poll that the last release has stored from a gate of this build ends with the option', async () => {
  const network = new MemoryNetwork()
  const gate = await pollMember(current, network, 'gate')
  const first = await pollMember(released, network, 'order')
  await first.place()
  expect(await first.isHealthyAfter(45_000)).toBe(false)
  await first.close()
  carrier.isUp = true
  const second = await pollMember(current, network, 'order', { onRetry: 'repeat' })
  expect([await second.isHealthyAfter(15_000), carrier.parcels]).toEqual([true, 1])
  await second.close()
  await gate.close()
})

test('each build goes on reporting a stuck poll that the other has left', async () => {
  const network = new MemoryNetwork()
  const gate = await pollMember(current, network, 'gate')
  const health: unknown[] = []
  for (const build of [current, released, current]) {
    const order = await pollMember(build, network, 'order')
    if (health.length === 0) await order.place()
    health.push(await order.isHealthyAfter(health.length === 0 ? 45_000 : 15_000))
    await order.close()
  }
  expect(health).toEqual([false, false, false])
  await gate.close()
})
