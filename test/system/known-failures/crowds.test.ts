/** Failures under load: members in step, members that starve, and a client that asks the same question many times over. */
import { expect, test } from 'vitest'
import { clock, cluster } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { commands } from './commands.js'

const role = 'controller'

useProcesses()

test('leases that were won in one instant are renewed at different ones', async () => {
  const { client } = startProcess('leader')
  // Up to 32 terms renew together, so these are two and a half groups.
  const roles = Array.from({ length: 80 }, (_, index) => `role-${index}`)
  await clock.settle(Promise.all(roles.map((name) => client.acquire(name))))
  await clock.advance(20_000)
  const renewals = cluster.rule({ api: 'EndTxn', times: 1_000 }, { do: 'delay', ms: 0 })
  const perSecond: number[] = []
  for (let second = 0; second < 10; second += 1) {
    const before = renewals.treated.length
    await clock.advance(1_000)
    perSecond.push(renewals.treated.length - before)
  }
  expect(renewals.treated.length).toBeGreaterThanOrEqual(roles.length)
  expect(Math.max(...perSecond)).toBeLessThan(roles.length / 2)
})

test('a member that takes the role again and again leaves the next term to the one that waits', async () => {
  const greedy = startProcess('greedy').client
  const patient = startProcess('patient')
  const first = await clock.settle(greedy.acquire(role))
  const turn = patient.client.acquire(role)
  await clock.advance(1_000)
  // The one that waits is slow to hear of the resignation.
  patient.process.stop()
  await clock.settle(first.resign())
  const again = greedy.acquire(role)
  again.catch(() => {})
  await clock.advance(1_000)
  patient.process.continue()
  const leadership = await clock.settle(turn)
  expect(leadership.memberId).toBe('patient')
  await clock.settle(leadership.resign())
  expect(await clock.settle(again)).toMatchObject({ memberId: 'greedy' })
})

test('two hundred questions at once are served by one reading of the partition', async () => {
  await clock.settle(startProcess('leader').client.acquire(role))
  const { client } = startProcess('fresh')
  const fetches = cluster.rule(
    { api: 'Fetch', times: 10_000, when: ({ request }) => 'maxWaitMs' in request },
    { do: 'delay', ms: 0 },
  )
  const answers = await clock.settle(Promise.all(Array.from({ length: 200 }, () => client.describe(role))))
  expect(
    new Set(answers.map((status) => JSON.stringify([status.holder, String(status.token), String(status.term)]))).size,
  ).toBe(1)
  expect(fetches.treated.length).toBeLessThan(10)
})

test('twelve members that ask in one instant lead one after the other', async () => {
  cluster.createTopic('commands')
  const members = Array.from({ length: 12 }, (_, index) => startProcess(`member-${index}`).client)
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
  await clock.settle(Promise.all(turns))
  expect(terms).toHaveLength(60)
  expect(terms).toEqual(terms.toSorted((one, other) => Number(one - other)))
  expect(commands()).toEqual(terms.map(String))
})
