/** A member that loses a permission for a while, and one that ends for good. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { ArrivedRequest, Rule } from '../../../src/testing/memory/fault-rules.js'
import { longPollMs } from '../../../src/topics/read/long-poll.js'
import { Account, leaseMs, processOf, served, useAccounts } from '../../entities/accounts.js'
import { createTopics } from '../../support/input-topic.js'
import { clock, cluster, durationOf, failure, newClient, until } from '../../support/memory.js'
import { join, open } from '../members.js'

useAccounts()

const fleetTopic = '__coordination_fleet'
const unauthorized = { code: 'UNAUTHORIZED' }
const keepsTrying = 'serves nothing while it lacks a permission, and keeps trying'

const deny = (errorCode: number, when: (arrived: ArrivedRequest) => boolean): Rule =>
  cluster.rule({ when, times: 1e9 }, { do: 'answer', errorCode })
const denyId = (id: string): Rule =>
  deny(53, ({ request }) => 'transactionalId' in request && request.transactionalId === id)
const denyTopic = (api: 'Produce' | 'Fetch', name: string): Rule =>
  deny(29, ({ request }) => request.api === api && request.topics.some(({ topic }) => topic === name))

type AnyFleet = Pick<Fleet, 'health' | 'setWeight'>

/** Each takes a permission from the member with this role. */
const denials: Readonly<Record<string, (role: string, fleet: AnyFleet) => Promise<Rule>>> = {
  'WRITE on the transactional id': async (role) => denyId(role),
  'WRITE on the coordination topic': async () => denyTopic('Produce', '__coordination_state'),
  // This refuses only a term that begins while the log has unread records.
  async 'READ on the fleet topic'(role, fleet) {
    const rule = denyTopic('Fetch', fleetTopic)
    await clock.advance(2 * longPollMs)
    await failure(fleet.setWeight(role.replace(/.*\//, ''), 2))
    await clock.settle(newClient().depose(role))
    return rule
  },
}

const untilRefused = (fleet: AnyFleet): Promise<void> =>
  until(() => !fleet.health().isReady && /(Write|Read) on /.test(fleet.health().problem ?? ''), 60_000)

/** The messages of the process warnings from now on. */
function processWarnings(): readonly string[] {
  const messages: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((message) => void messages.push(String(message)))
  onTestFinished(() => spy.mockRestore())
  return messages
}

describe.each(Object.entries(denials))('without %s', (_, begin) => {
  test('a member warns once, rejects calls, is unhealthy, and is back within 5 s', async () => {
    const a = processOf('a')
    const accounts = await served(a)
    const { fleet } = accounts
    await clock.settle(accounts.get('bob').deposit(1))
    // Each denial is as long as no other, so that its end falls on another part of the pause.
    for (let round = 1; round <= 4; round++) {
      const denial = await begin('accounts/a', fleet)
      await untilRefused(fleet)
      await clock.advance(30_000 + round * 1_100)
      for (const call of [() => accounts.get('bob').deposit(1), () => fleet.open('bob'), () => fleet.join()]) {
        expect(await failure(call())).toMatchObject(unauthorized)
      }
      expect(fleet.health()).toMatchObject({ hasJoined: true, isReady: false, isHealthy: false })
      expect(a.warnings.filter((text) => text.includes(keepsTrying))).toHaveLength(round)
      expect(a.warnings.filter((text) => text.includes('could not register'))).toEqual([])
      denial.remove()
      // The attempt itself takes some ms.
      await until(() => fleet.health().isReady, 5_100)
      expect(await clock.settle(accounts.get('bob').deposit(1))).toBe(1 + round)
      await until(() => fleet.health().isHealthy, leaseMs)
    }
  })

  test('a claiming member ends its handles, rejects at once, and starts its entity anew', async () => {
    const one = await join('one')
    const handle = await open(one)
    const denial = await begin('tenants/one', one.fleet)
    await untilRefused(one.fleet)
    expect(handle.signal.aborted).toBe(true)
    await clock.advance(20_000)
    expect(await durationOf(expect(one.fleet.open('acme')).rejects.toMatchObject(unauthorized))).toBe(0)
    denial.remove()
    await until(() => one.fleet.health().isReady, 5_100)
    expect((await open(one)).signal.aborted).toBe(false)
    expect(one.starts).toHaveLength(2)
  })

  test.each(['leave', 'close'])('%s ends promptly, and the attempts with it', async (how) => {
    const a = processOf('a')
    const { fleet } = await served(a)
    const denial = await begin('accounts/a', fleet)
    await untilRefused(fleet)
    await clock.advance(20_000)
    expect(await durationOf(how === 'leave' ? fleet.leave() : a.client.close())).toBeLessThan(100)
    denial.remove()
    const bumps = cluster.rule({ api: 'InitProducerId' }, { do: 'drop' })
    await clock.advance(30_000)
    expect(bumps.treated).toEqual([])
    expect(a.warnings.filter((text) => text.includes('for good'))).toEqual([])
  })

  test('lead and feed reject, and the feed warns that it has stopped for good', async () => {
    createTopics(1)
    const a = processOf('a')
    const accounts = await served(a)
    const leading = accounts.fleet.lead('copies', 1, async ({ signal }) => {
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
    const ends = Promise.allSettled([leading, accounts.feed('in', () => undefined)])
    await clock.advance(5_000)
    const denial = await begin('accounts/a', accounts.fleet)
    await untilRefused(accounts.fleet)
    expect(await clock.settle(ends)).toMatchObject([{ reason: unauthorized }, { reason: unauthorized }])
    expect(a.warnings.filter((text) => text.includes('for good'))).toEqual([
      expect.stringContaining("The feed of 'in' into 'accounts' has stopped for good"),
    ])
    denial.remove()
    await until(() => accounts.fleet.health().isReady, 5_100)
    expect(await clock.settle(accounts.get('bob').deposit(1))).toBe(1)
  })
})

test.each([
  ['WRITE on the transactional id', () => denyId('accounts/a')],
  ['WRITE on the coordination topic', () => denyTopic('Produce', '__coordination_state')],
  ['READ on the fleet topic', () => denyTopic('Fetch', fleetTopic)],
])('a first serve without %s rejects, and nothing goes on trying', async (_, begin) => {
  const [{ client, warnings }, denial] = [processOf('a'), begin()]
  expect(await failure(Account.serve({ client }))).toMatchObject(unauthorized)
  denial.remove()
  const bumps = cluster.rule({ api: 'InitProducerId' }, { do: 'drop' })
  await clock.advance(30_000)
  expect(bumps.treated).toEqual([])
  expect(warnings.filter((text) => text.includes('This member'))).toEqual([])
})

test('a refused member yields to a later process with its id', async () => {
  const earlier = await join('one')
  const denial = denyId('tenants/one')
  await untilRefused(earlier.fleet)
  await clock.advance(20_000)
  denial.remove()
  const later = await join('one')
  await clock.advance(60_000)
  expect([earlier.fleet.health().hasJoined, later.fleet.health().isReady]).toEqual([false, true])
})

describe('without a logger, the process warns', () => {
  async function joined(): Promise<Fleet> {
    const fleet = new Fleet({ client: newClient({ memberId: 'one' }), name: 'tenants', placement: 'here' })
    await clock.settle(fleet.join())
    return fleet
  }

  test('of a missing permission', async () => {
    await joined()
    const warnings = processWarnings()
    denyId('tenants/one')
    await clock.advance(120_000)
    expect(warnings).toEqual([
      expect.stringContaining("has lost the role 'tenants/one'"),
      expect.stringMatching(`${keepsTrying}.*Write on transactional id 'tenants/one'`),
    ])
  })

  test.each([fleetTopic, '__coordination_state'])('once of a member that ends with the topic %s', async (topic) => {
    const fleet = await joined()
    const warnings = processWarnings()
    cluster.deleteTopic(topic)
    await clock.advance(120_000)
    expect(await failure(fleet.open('acme'))).toMatchObject({ code: 'TOPIC' })
    await clock.settle(fleet.leave())
    const lost = topic === fleetTopic ? [] : [expect.stringContaining("has lost the role 'tenants/one'")]
    expect(warnings).toEqual([...lost, expect.stringMatching(`fleet 'tenants' has stopped for good.*${topic}`)])
  })
})
