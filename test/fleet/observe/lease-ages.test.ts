/** The views of a fleet date leases by the brokers' clocks. Decisions do not. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { logSourceOf } from '../../../src/fleet/log/log-source.js'
import { describeMembers } from '../../../src/fleet/observe/describe.js'
import { peersOf } from '../../../src/fleet/observe/peers.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { Fault } from '../../../src/testing/index.js'
import { clock, cluster, withOrders } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { join, open } from '../members.js'

useProcesses(withOrders)

function observer(wallOffsetMs = 0) {
  const { client } = startProcess('observer', { wallOffsetMs })
  return { client, fleet: new Fleet({ client, name: 'tenants' }) }
}

async function ownerDied(agoMs: number): Promise<void> {
  const link = cluster.link()
  await open(await join('one', {}, link))
  link.cut()
  await clock.advance(agoMs)
}

/** The state by `members`, `describe`, `entities` and `watch`. The time limit is shorter than the usual wait for a probe. */
async function states(fleetOf: () => Fleet): Promise<readonly unknown[]> {
  const ask = { timeoutMs: 500 }
  return [
    (await clock.settle(fleetOf().members(ask)))[0]?.state,
    (await clock.settle(fleetOf().describe('acme', ask))).state,
    (await clock.settle(fleetOf().entities(ask))).entities[0]?.state,
    (await clock.settle(fleetOf().watch().next())).value?.state,
  ]
}

test.each([0, -60_000, 60_000])('a new observer sees a dead member, with a clock off by %i ms', async (offMs) => {
  await ownerDied(45_000)
  expect(await states(() => observer(offMs).fleet)).toEqual(['expired', 'expired', 'expired', 'expired'])
})

test.each([0, -60_000, 60_000])('a new observer sees a live member, with a clock off by %i ms', async (offMs) => {
  await open(await join('one'))
  expect(await states(() => observer(offMs).fleet)).toEqual(['live', 'held', 'held', 'held'])
})

test('a watch reports the expiry when the lease ends, not a whole lease after its own start', async () => {
  await ownerDied(20_000)
  const watch = observer().fleet.watch()
  const startedAt = clock.wallNow()
  expect((await clock.settle(watch.next())).value?.state).toBe('held')
  expect((await clock.settle(watch.next())).value?.state).toBe('expired')
  expect(clock.wallNow() - startedAt).toBeLessThan(12_000)
})

test.each<Fault>([{ do: 'drop' }, { do: 'delayAnswer', ms: 60_000 }, { do: 'answer', errorCode: 31 }])(
  'the views still answer if probes meet %o',
  async (fault) => {
    await ownerDied(1_000)
    cluster.rule({ api: 'ListTransactions', times: 1_000 }, fault)
    expect(await states(() => observer().fleet)).toEqual(['live', 'held', 'held', 'unproven'])
    await clock.advance(45_000)
    expect(await states(() => observer().fleet)).toEqual(['unproven', 'unproven', 'unproven', 'unproven'])
  },
)

test('what the views have learnt reaches neither routing, nor the guards, nor prune', async () => {
  await ownerDied(45_000)
  const { client, fleet } = observer(-60_000)
  expect(await states(() => fleet)).toEqual(['expired', 'expired', 'expired', 'expired'])
  const internals = internalsOf(client)
  const source = logSourceOf(internals.services, parseFleetName('tenants'))
  expect(source.current && peersOf(internals, source.current).stateOf(parseMemberId('one'))).toBe('unproven')
  const forGuards = internals.ask({}, 'guard', (deadline) => describeMembers(internals, source, deadline))
  expect(await clock.settle(forGuards)).toMatchObject([{ state: 'live' }])
  expect(await clock.settle(fleet.leftovers())).toEqual([])
})
