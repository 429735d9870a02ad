/** A repeat that is called within `idMs` of the first commit runs nothing, whatever it waits for and whatever clocks show. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { datesOf } from '../../../src/fleet/durable/id-dates.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, pause, useCluster, withOrders } from '../../support/memory.js'
import { balanceOf, debit, joined, outcomes, stateTopic, type Wallet, wallet } from './wallets.js'

useCluster({ ...withOrders, brokers: 3 })

const idMs = 5_000
const isOfState =
  (api: 'Produce' | 'ListOffsets') =>
  ({ request }: ArrivedRequest): boolean =>
    request.api === api && request.topics.some(({ topic }) => topic === stateTopic)

/** Delays the next write of state by 7 s, before or after its record is appended. */
function delayWrite(api: 'Produce' | 'EndTxn'): void {
  let isWriting = false
  const when = (arrived: ArrivedRequest): boolean => {
    isWriting ||= isOfState('Produce')(arrived)
    return isWriting && arrived.request.api === api
  }
  cluster.rule({ when }, { do: 'delay', ms: 7_000 })
}

describe.each([
  ['in the header', 1],
  ['in an id record', 600],
])('an id %s', (_, length) => {
  const pay = (state: Wallet): string => String(--state.balance).padEnd(length)
  const [first, second] = ['99', '98'].map((answer) => answer.padEnd(length))

  test('waits behind slow functions, whose writes delete expired ids', async () => {
    const acme = await wallet(await joined('a', { idMs }))
    await clock.settle(acme.update(pay, { id: 'x' }))
    const slow = (id: string): Promise<unknown> => acme.update(() => pause(7_000), { id })
    const calls = [slow('y'), slow('z'), acme.update(pay, { id: 'x' })]
    await clock.advance(idMs + 1)
    calls.push(acme.update(pay, { id: 'x' }))
    expect((await outcomes(calls)).slice(2)).toEqual([first, second])
  })

  test('waits for a slow load on the next owner', async () => {
    const a = await joined('a', { idMs })
    const acme = await wallet(a)
    await clock.settle(acme.update(pay, { id: 'x' }))
    await acme.close()
    await clock.settle(a.client.close())
    const later = await wallet(await joined('c', { idMs }))
    cluster.rule({ when: isOfState('ListOffsets') }, { do: 'delay', ms: 7_000 })
    expect(await outcomes([later.update(pay, { id: 'x' })])).toEqual([first])
  })

  describe.each(['Produce', 'EndTxn'] as const)('counts from a commit with a slow %s', (api) => {
    test.each(['the same', 'the next'])('on %s owner', async (owner) => {
      const a = await joined('a', { idMs })
      let acme = await wallet(a)
      await balanceOf(acme)
      delayWrite(api)
      await clock.settle(acme.update(pay, { id: 'x' }))
      const committedAt = clock.monotonicNow()
      if (owner === 'the next') {
        await acme.close()
        await clock.settle(a.client.close())
        acme = await wallet(await joined('b', { idMs }))
      }
      await clock.advance(committedAt + idMs - 50 - clock.monotonicNow())
      expect(await outcomes([acme.update(debit(0)), acme.update(pay, { id: 'x' })])).toEqual([99, first])
      await clock.advance(idMs + 1)
      expect(await outcomes([acme.update(pay, { id: 'x' })])).toEqual([second])
    })
  })

  test.each([
    ['differ', [-3_600_000, 0, 3_600_000], [-3_600_000, 0, 3_600_000]],
    ['differ the other way', [3_600_000, 0, -3_600_000], [3_600_000, 0, -3_600_000]],
    ['step forward', [0, 0, 0], [3_600_000, 3_600_000, 3_600_000]],
    ['step back', [0, 0, 0], [-3_600_000, -3_600_000, -3_600_000]],
  ])("is known to the next owner if the brokers' clocks %s", async (_how, before, after) => {
    const names = ['acme', 'b', 'c', 'd', 'e', 'f']
    const payAll = async (memberId: string, aheadMs: readonly number[]): Promise<unknown[]> => {
      for (const [index, ms] of aheadMs.entries()) cluster.setBrokerClock(index + 1, ms)
      const { client, fleet } = await joined(memberId, { idMs, partitions: 3 })
      const payOne = async (name: string): Promise<unknown> => {
        await using entity = await fleet.open(name)
        return await entity.update(pay, { id: 'x' })
      }
      const answers = await outcomes(names.map(payOne))
      await clock.settle(client.close())
      return answers
    }
    await payAll('a', before)
    expect(await payAll('b', after)).toEqual(names.map(() => first))
  })
})

test("no id is dated early while the members' clocks agree, or the fleet topic's broker keeps its time", () => {
  const seconds = (min: number, max: number) => fc.integer({ min, max }).map((count) => 1_000 * count)
  const offset = fc.oneof(fc.constant(0), seconds(-20, 20), fc.constantFrom(-3.6e6, 3.6e6))
  // A broker that is behind by just the time for which the write was queued cannot be told from a quick write.
  const wait = fc.oneof(
    fc.nat(20),
    seconds(1, 30).map((ms) => ms - 300),
  )
  const world = fc.record({
    state: offset,
    fleet: offset,
    member: offset,
    step: offset,
    stepped: fc.constantFrom('fleet', 'member'),
    queuedMs: wait,
    openMs: wait,
    sinceMs: wait,
    ageMs: wait,
    hasMarker: fc.boolean(),
  })
  fc.assert(
    fc.property(world, ({ state, fleet, member, step, stepped, queuedMs, openMs, sinceMs, ageMs, hasMarker }) => {
      // The write begins at 0.
      const committedAt = queuedMs + openMs
      const monotonic = committedAt + sinceMs
      const record = { timestamp: state + queuedMs, markerTimestamp: hasMarker ? state + committedAt : undefined }
      const now = {
        monotonic,
        member: monotonic + member + (stepped === 'member' ? step : 0),
        broker: monotonic + fleet + (stepped === 'fleet' ? step : 0),
        idMs,
        slowestWriteMs: 60_000,
      }
      const date = datesOf(record, { member, broker: fleet }, now)(ageMs)
      expect(date).toBeGreaterThanOrEqual(ageMs === 0 ? committedAt : -ageMs)
      expect(date).toBeLessThanOrEqual(monotonic)
    }),
    { seed: 1, numRuns: 5_000 },
  )
})
