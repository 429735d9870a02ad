/** Failures under load: members in step, members that starve, and a client that asks the same question many times over. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Stage } from './stage.js'

const role = 'controller'
let stage: Stage

beforeEach(() => {
  stage = new Stage()
})
afterEach(async () => await stage.close())

test('leases that were won in one instant are renewed at different ones', async () => {
  const { client } = stage.member('leader')
  const roles = Array.from({ length: 20 }, (_, index) => `role-${index}`)
  await stage.settle(Promise.all(roles.map((name) => client.acquire(name))))
  await stage.clock.advance(20_000)
  const renewals = stage.cluster.rule({ api: 'EndTxn', times: 1_000 }, { do: 'delay', ms: 0 })
  const perSecond: number[] = []
  for (let second = 0; second < 10; second += 1) {
    const before = renewals.treated.length
    await stage.clock.advance(1_000)
    perSecond.push(renewals.treated.length - before)
  }
  expect(renewals.treated.length).toBeGreaterThanOrEqual(roles.length)
  expect(Math.max(...perSecond)).toBeLessThan(roles.length / 2)
})

test('a member that takes the role again and again leaves the next turn to the one that waits', async () => {
  const greedy = stage.member('greedy').client
  const patient = stage.member('patient')
  const first = await stage.settle(greedy.acquire(role))
  const turn = patient.client.acquire(role)
  await stage.clock.advance(1_000)
  // The one that waits is slow to hear of the resignation.
  patient.process.stop()
  await stage.settle(first.resign())
  const again = greedy.acquire(role)
  again.catch(() => {})
  await stage.clock.advance(1_000)
  patient.process.continue()
  const leadership = await stage.settle(turn)
  expect(leadership.memberId).toBe('patient')
  await stage.settle(leadership.resign())
  expect(await stage.settle(again)).toMatchObject({ memberId: 'greedy' })
})

test('two hundred questions at once are answered by one reading of the partition', async () => {
  await stage.settle(stage.member('leader').client.acquire(role))
  const { client } = stage.member('fresh')
  const fetches = stage.cluster.rule(
    { api: 'Fetch', times: 10_000, when: ({ request }) => 'maxWaitMs' in request },
    { do: 'delay', ms: 0 },
  )
  const answers = await stage.settle(Promise.all(Array.from({ length: 200 }, () => client.describe(role))))
  expect(
    new Set(answers.map((status) => JSON.stringify([status.holder, String(status.token), String(status.term)]))).size,
  ).toBe(1)
  expect(fetches.treated.length).toBeLessThan(10)
})

test('twelve members that ask in one instant lead one after the other', async () => {
  stage.cluster.createTopic('commands')
  const members = Array.from({ length: 12 }, (_, index) => stage.member(`member-${index}`).client)
  const terms: bigint[] = []
  let leading = 0
  const turns = members.map(async (client) => {
    for (let round = 0; round < 5; round += 1) {
      const leadership = await client.acquire(role)
      leading += 1
      expect(leading).toBe(1)
      terms.push(leadership.term)
      await leadership.send({ topic: 'commands', messages: [{ value: String(leadership.term) }] })
      leading -= 1
      await leadership.resign()
    }
  })
  await stage.settle(Promise.all(turns))
  expect(terms).toHaveLength(60)
  expect(terms).toEqual(terms.toSorted((one, other) => Number(one - other)))
  expect(stage.written()).toEqual(terms.map(String))
})
