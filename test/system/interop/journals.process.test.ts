/** A message with inner calls that moves between the last release and this build, as in a rolling deploy. */
import { pathToFileURL } from 'node:url'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { commandOutcome, sendCommand } from '../../../src/fleet/operate/command.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { CoordinationClient } from '../../../src/index.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'

import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, useCluster, withDelays } from '../../support/memory.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'

const current = { CoordinationClient, defineEntity, MemoryNetwork }
let released: typeof current
let carrier: { isUp: boolean; parcels: number }

useCluster(withDelays)
beforeEach(() => {
  carrier = { isUp: false, parcels: 0 }
})
beforeAll(async () => {
  await buildOlder(lastRelease)
  const load = (path: string) => import(pathToFileURL(projectPath('build', olderPath(lastRelease, path))).href)
  const paths = ['src/index.js', 'src/entities/index.js', 'src/testing/memory-network.js', 'src/testing/clock.js']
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
    client,
    place: () => clock.settle(orders.get('o').place()),
    async closeAfter(ms: number) {
      await clock.advance(ms)
      const paid = await clock.settle(accounts.get('ann').paid())
      await clock.settle(client.close())
      return `${paid} for ${carrier.parcels}`
    },
  }
}

test('a message that the last release has left in a retry goes on, and charges only once more', async () => {
  const old = await member(released, 'old')
  await old.place()
  expect(await old.closeAfter(5_000)).toBe('10 for 0')
  const young = await member(current, 'new')
  await clock.advance(200_000)
  carrier.isUp = true
  expect(await young.closeAfter(61_000)).toBe('20 for 1')
})

test('the last release neither runs nor releases a message with a journal, and this build then ends it', async () => {
  const young = await member(current, 'new')
  await young.place()
  expect(await young.closeAfter(5_000)).toBe('10 for 0')
  carrier.isUp = true
  const old = await member(released, 'old')
  const operator = new CoordinationClient({ kafka: cluster, runtime: clock, logger: silentLogger })
  const place = { topic: '__coordination_fleet-orders', partition: 0, entity: 'o' as EntityName }
  const sent = await clock.settle(sendCommand(internalsOf(operator), place, { kind: 'retry', innerCalls: 'keep' }, {}))
  expect(await clock.settle(commandOutcome(operator, sent, new AbortController().signal))).toBe('refused')
  expect(await old.closeAfter(700_000)).toBe('10 for 0')
  expect(await (await member(current, 'newer')).closeAfter(5_000)).toBe('10 for 1')
})
