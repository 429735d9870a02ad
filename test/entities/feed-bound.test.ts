/** The pause of `feed` at the bound for due messages. */
import { Registry } from 'prom-client'
import { beforeEach, describe, expect, test } from 'vitest'
import { membersTable } from '../../src/cli/output/fleet-text.js'
import type { FedRecord } from '../../src/fleet/index.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import type { GuardedRecord } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { scrape } from '../metrics/scrape.js'
import { createTopics, numbers, write } from '../support/input-topic.js'
import { clock, cluster, pause, record, until, values } from '../support/memory.js'
import { Account, type Accounts, connected, defineAccount, processOf, script, served, useAccounts } from './accounts.js'
import { copy, fed } from './fed-accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

describe('the bound for due messages', { timeout: 60_000 }, () => {
  const [bound, maxMessages] = [200, 20]
  const Patient = defineAccount({ retry: { pausesMs: [400_000] } })

  function feedBounded({ fleet, feed }: Accounts, toMessage: (one: FedRecord) => GuardedRecord): void {
    internalsOfFleet(fleet).participation.maxDue = bound
    void feed('in', toMessage, { maxMessages })
  }

  test('a feed ten times faster than its entities keeps the backlog bounded, also through a crash', async () => {
    const link = cluster.link()
    await served(processOf('a', { kafka: link }))
    await served(processOf('b'))
    const slow = script((_, turn) => pause(50).then(() => turn.send(record(''))))
    feedBounded(connected(), () => Account.message('bob').run(slow))
    let most = 0
    for (let second = 0; second < 150 && values().length < 1_000; second++) {
      if (second < 5) write(second % 2, numbers(200))
      if (second === 15) link.cut()
      await clock.advance(1_000)
      most = Math.max(most, fed() - values().length)
    }
    expect(values()).toHaveLength(1_000)
    expect(most).toBeGreaterThan(bound / 2)
    expect(most).toBeLessThanOrEqual(bound + maxMessages)
  })

  test('a pause is a notice that names the fullest entity, and a problem after five minutes', async () => {
    const [a, registry] = [processOf('a'), new Registry()]
    collectMetrics({ client: a.client, registry })
    const accounts = await served(a, {}, Patient)
    const { fleet } = accounts
    let isDead = true
    const call = script(() => isDead && Promise.reject(new Error('Down')))
    write(0, numbers(300))
    feedBounded(accounts, () => Account.message('bob').run(call))
    await clock.advance(30_000)
    expect(fleet.health()).toMatchObject({
      isHealthy: true,
      notices: [
        expect.stringContaining('in backoff or postponed hold 200'),
        expect.stringMatching(/'in' has paused.*'bob' \(200\)/),
      ],
    })
    expect(await clock.settle(fleet.backlog())).toMatchObject({
      due: 200,
      paused: 1,
      mostDue: [{ entity: 'bob', due: 200 }],
    })
    const table = membersTable(await clock.settle(fleet.members()))
    expect(table).toMatch(/longest queues: 'bob' \(200\).*in backoff after a failure, or postponed: 1;/s)
    expect(table, 'the 200 are overdue, but the figure leaves them out').not.toContain('overdue by')
    expect(await scrape(registry)).toMatchObject({ 'mandate_fleet_paused_entities{fleet="accounts"}': 1 })
    await clock.advance(280_000)
    expect(fleet.health().problem).toMatch(/'in' has paused/)
    expect(a.warnings.filter((text) => text.includes('has paused'))).toHaveLength(1)
    isDead = false
    await clock.settle(
      accounts.get('ann').run(script((_, turn) => turn.setTimer('far', Account.timer.deposit(1), { afterMs: 1e9 }))),
    )
    await clock.advance(120_000)
    expect([fed(), fleet.health().isHealthy, fleet.health().notices]).toEqual([300, true, undefined])
    expect(await clock.settle(fleet.backlog())).toMatchObject({ pending: 1, due: 0, paused: 0, mostDue: [] })
  })

  test('a restart of a lone member lets nothing more through', async () => {
    const failing = script(() => Promise.reject(new Error('Down')))
    write(0, numbers(1_000))
    for (let starts = 0; starts < 3; starts++) {
      const accounts = await served(processOf('a'), {}, Patient)
      feedBounded(accounts, () => Account.message('bob').run(failing))
      await clock.advance(20_000)
      expect(fed()).toBe(bound)
      await clock.settle(accounts.fleet.leave())
    }
  })

  test('timers that are not due do not count', async () => {
    write(0, numbers(500))
    feedBounded(await served(), () => Account.message('bob', { afterMs: 3_600_000 }).deposit(1))
    await until(() => fed() === 500, 30_000)
  })

  test('holds while nobody serves the entities, and a paused feed can leave', async () => {
    await clock.settle((await served()).fleet.leave())
    const accounts = connected()
    write(0, numbers(500))
    feedBounded(accounts, () => Account.message('bob').deposit(1))
    await clock.advance(90_000)
    expect([fed(), accounts.fleet.health().notices]).toEqual([bound, [expect.stringContaining('is unknown')]])
    await clock.settle(accounts.fleet.leave())
    feedBounded(await served(processOf('b')), () => Account.message('bob').deposit(1))
    await until(() => fed() === 500, 30_000)
  })

  test('1,000 dead customers and a backlog of 10,000 do not hold up a healthy customer', async () => {
    const accounts = await served(undefined, {}, Patient)
    const failing = script(() => Promise.reject(new Error('Down')))
    write(0, [...numbers(1_000), ...Array<string>(10_000).fill('0')])
    void accounts.feed('in', (one) =>
      String(one.key) === 'ok' ? copy(one) : Account.message(String(one.key)).run(failing),
    )
    await clock.advance(16_000)
    expect(await clock.settle(accounts.fleet.backlog())).toMatchObject({ due: 11_000, paused: 1_000 })
    write(0, ['ok'])
    await until(() => values().length === 1, 200)
  })
})
