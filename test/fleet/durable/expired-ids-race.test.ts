/** A sweep of expired ids writes an own and a vacant entity at once, while another member claims the vacant one. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { sleep } from '../../../src/base/runtime.js'
import { VacantWrites } from '../../../src/fleet/member/vacant-writes.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { balanceOf, debit, joined, partitionOf, stateTopic, wallet } from './wallets.js'

useCluster(withOrders)

const idMs = 20_000
const invalidRecord = 87
const own = ['a', 'b', 'c', 'd', 'e', 'f'].find((name) => partitionOf(name) === partitionOf('acme')) ?? ''

function producesTo(topic: string, request: object): boolean {
  const { api, topics } = request as { api: string; topics: readonly { topic: string }[] }
  return api === 'Produce' && topics.some((one) => one.topic === topic)
}

test.each([false, true])("the claimer's update is kept; the write of the own entity fails: %s", async (fails) => {
  const beforeProduce = new Map<string, () => Promise<void>>()
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const [topic = '', step] = [...beforeProduce].find(([topic]) => producesTo(topic, request)) ?? []
    beforeProduce.delete(topic)
    if (step !== undefined) await step()
    return await pass()
  })
  const a = await joined('a', { idMs, fleet: { idleMs: 1_000 }, client: { kafka } })
  const b = await joined('b', { idMs: 100 * idMs })
  const [acme, mine] = [await wallet(a), await wallet(a, own)]
  for (const id of ['1', '2']) {
    await clock.settle(Promise.all([acme, mine].map((one) => one.update(debit(1), { id: id.padEnd(255, '.') }))))
  }
  await acme.close()
  await clock.advance(idMs + 1_900)

  const sweepWrites = deferred<void>()
  beforeProduce.set(stateTopic, async () => {
    await sweepWrites.promise
    const match = {
      api: 'Produce',
      when: ({ request }: { request: object }) => producesTo(stateTopic, request),
    } as const
    if (fails) cluster.rule(match, { do: 'answer', errorCode: invalidRecord })
  })
  const isRefused = mine.update(debit(1)).then(
    () => false,
    () => true,
  )
  let answer: number | undefined
  const { commit } = VacantWrites.prototype
  const spy = vi.spyOn(VacantWrites.prototype, 'commit').mockImplementationOnce(function (this: VacantWrites, writes) {
    beforeProduce.set('__coordination_fleet', async () => {
      answer = await (await b.fleet.open('acme')).update(debit(50))
    })
    void sleep(clock, 20).then(() => sweepWrites.resolve())
    return commit.call(this, writes)
  })
  onTestFinished(() => spy.mockRestore())
  await clock.advance(4_500)

  expect([await clock.settle(isRefused), answer]).toEqual([fails, 48])
  await clock.settle(b.client.close())
  expect(await balanceOf(await wallet(a))).toBe(48)
})
