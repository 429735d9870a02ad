/** Topics are deleted under a running member, and others start at once. On the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { DurableEntity } from '../../../src/fleet/index.js'
import { rolePartition } from '../../../src/format/partition.js'
import { longPollMs } from '../../../src/topics/read/long-poll.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, pause, record, useCluster, withOrders, written } from '../../support/memory.js'
import { balanceOf, joined, outcomes, type Pod, pod, type Wallet, wallet } from '../durable/wallets.js'
import { join, open } from '../members.js'

useCluster({ ...withOrders, brokers: 3 })

const fleetTopic = '__coordination_fleet'
const coordinationTopic = '__coordination_state'
const credit = (entity: DurableEntity<Wallet>): Promise<number> => entity.update((state) => ++state.balance)
const fencings = (...pods: readonly Pick<Pod, 'warnings'>[]): readonly string[] =>
  pods.flatMap(({ warnings }) => warnings.filter((warning) => warning.includes('was fenced')))

/** A member whose requests of some APIs never reach a broker, from `hold` until `release`. */
async function heldMember(): Promise<{ old: Pod; hold(...apis: string[]): void; release(): void }> {
  let held: readonly string[] = []
  const waiting: (() => void)[] = []
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const whileHeld = () => held.includes(request.api) && new Promise<void>((go) => waiting.push(go))
    await whileHeld()
    const response = await pass()
    await whileHeld()
    return response
  })
  return {
    old: await joined('old', { client: { kafka } }),
    hold(...apis) {
      held = apis
    },
    release() {
      held = []
      for (const go of waiting.splice(0)) go()
    },
  }
}

describe.each([
  ['the fleet topic', [fleetTopic]],
  ['the fleet topic and the coordination topic', [fleetTopic, coordinationTopic]],
])('after %s was deleted', (_, topics) => {
  test.each([
    ['runs', []],
    ['gets no response to Fetch', ['Fetch']],
    ['has a commit on its way', ['EndTxn', 'Fetch', 'Metadata']],
  ])('no answered update is lost while the old member %s', async (_what, apis) => {
    const { old, hold, release } = await heldMember()
    const answers: number[] = []
    let isOver = false
    const keepCrediting = async (entity: DurableEntity<Wallet>): Promise<void> => {
      while (!isOver && !entity.signal.aborted) {
        await credit(entity).then(
          (balance) => answers.push(balance),
          () => undefined,
        )
        await pause(50)
      }
    }
    const before = await wallet(old)
    const loops = [keepCrediting(before)]
    await clock.advance(200)
    hold(...apis)
    for (const topic of topics) cluster.deleteTopic(topic)
    const others = await clock.settle(
      Promise.all(
        ['b', 'c']
          .map((id) => pod(id))
          .map(async (one) => {
            await one.fleet.join()
            return one
          }),
      ),
    )
    const after = await wallet(others[0] as Pod)
    loops.push(keepCrediting(after))
    await clock.advance(300)
    release()
    await clock.advance(1_000)
    isOver = true
    await clock.advanceUntil(() => before.signal.aborted, 60_000)
    await clock.settle(Promise.all(loops))
    expect(answers.length).toBeGreaterThan(10)
    expect(new Set(answers).size).toBe(answers.length)
    expect(await balanceOf(after)).toBe(Math.max(...answers))
    expect(old.fleet.health().isReady).toBe(false)
  })
})

test('after the coordination topic was deleted, an entity stays with its owner until that is fenced', async () => {
  const { old, hold } = await heldMember()
  const before = await wallet(old)
  await clock.settle(credit(before))
  hold('Fetch')
  cluster.deleteTopic(coordinationTopic)
  const next = await joined('next')
  expect(await outcomes([next.fleet.open('acme'), credit(before)])).toEqual(['NOT_OWNER', 102])
})

describe('a member of a deleted fleet topic', () => {
  test('commits no record behind those of a new member, which names it', async () => {
    const handle = await open(await join('old'))
    cluster.deleteTopic(fleetTopic)
    const next = await join('next')
    await clock.settle((await open(next)).send(record('of the next')))
    expect(await outcomes([handle.send(record('of the old'))])).toEqual(['TOPIC'])
    expect((await written()).map(({ value }) => String(value))).toEqual(['of the next'])
    expect(fencings(next)).toEqual([expect.stringContaining("'old'")])
  })

  test('does not go on with a new token, even if it reads the new log as the rest of the old', async () => {
    const { old, hold, release } = await heldMember()
    const before = await wallet(old)
    await clock.settle(credit(before))
    // The open Fetch ends without an error, and the next one comes when the new log is longer than the old.
    hold('Fetch')
    await clock.advance(longPollMs)
    cluster.deleteTopic(fleetTopic)
    const next = await joined('next')
    for (let index = 0; index < 10; index++) await wallet(next, `filler ${index}`)
    release()
    expect(await outcomes([credit(before)])).toEqual(['TOPIC'])
    expect(await balanceOf(await wallet(next))).toBe(101)
  })

  test('commits no row to the new topic, which would tell new members that it was fenced', async () => {
    const { old, hold } = await heldMember()
    await wallet(old)
    hold('Fetch')
    cluster.deleteTopic(fleetTopic)
    await clock.settle(pod('operator').client.prepareTopic({ fleet: true }))
    old.fleet.open('another').catch(() => undefined)
    await clock.advance(500)
    const batches = cluster.batches(fleetTopic, rolePartition('wallets', 16))
    expect(batches.length).toBeGreaterThan(0)
    expect(batches.filter(({ control }) => control)).toEqual([])
    expect(fencings(await joined('next'))).toHaveLength(1)
  })
})

describe('the first members of a fleet', () => {
  test.each([0, 3, 10, 20, 40])('fence nobody, and wait for no timer, if they start %i ms apart', async (gapMs) => {
    const pods = ['a', 'b', 'c', 'd'].map((id) => pod(id))
    await clock.settle(pod('operator').client.prepareTopic({ durable: ['wallets'], fleet: true }))
    const startedAt = clock.monotonicNow()
    await clock.settle(Promise.all(pods.map(({ fleet }, index) => pause(index * gapMs).then(() => fleet.join()))))
    expect(clock.monotonicNow() - startedAt).toBeLessThan(900)
    expect(fencings(...pods)).toEqual([])
  })

  test("leave alone a member that has left, and a user's role with the fleet's prefix", async () => {
    const left = await joined('left')
    await clock.settle(credit(await wallet(left)))
    await clock.settle(left.client.close())
    const leadership = await clock.settle(pod('user').client.acquire('wallets/reports'))
    cluster.deleteTopic(fleetTopic)
    expect(fencings(await joined('next'))).toEqual([])
    await clock.settle(leadership.renew())
  })
})
