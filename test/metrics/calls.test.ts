import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import { connect } from '../../src/entities/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { type Account, connected, processOf, served, useAccounts } from '../entities/accounts.js'
import { clock } from '../support/memory.js'
import { scrape } from './scrape.js'

useAccounts()

const series = (method: string, outcome: string): string =>
  `mandate_entity_calls_total{fleet="accounts",method="${method}",outcome="${outcome}"}`

async function counts(registry: Registry): Promise<Record<string, number>> {
  const all = Object.entries(await scrape(registry))
  return Object.fromEntries(all.filter(([name, value]) => name.startsWith('mandate_entity_calls') && value > 0))
}

test('a local or remote call counts once, by its method', async () => {
  const [registry, owner, caller] = [new Registry(), processOf('a'), processOf('b')]
  for (const { client } of [owner, caller]) collectMetrics({ client, registry })
  for (const accounts of [await served(owner), connected(caller)]) {
    await clock.settle(Promise.allSettled([accounts.get('carol').deposit(1), accounts.get('dave').withdraw(1)]))
  }
  expect(await counts(registry)).toEqual({ [series('deposit', 'done')]: 2, [series('withdraw', 'error')]: 2 })
  expect(await scrape(registry)).toMatchObject({
    [series('deposit', 'commit_unknown')]: 0,
    'mandate_entity_call_duration_seconds_count{fleet="accounts",method="deposit"}': 2,
  })
  expect(await registry.metrics()).not.toContain('carol')
})

test('unknown methods share one label, also without the definition', async () => {
  const [registry, { client }] = [new Registry(), processOf('b')]
  collectMetrics({ client, registry })
  await served()
  const carol = connect<typeof Account>({ client, name: 'accounts' }).get('carol')
  await clock.settle(carol.withdraw(0))
  await clock.settle(Promise.allSettled(['x', 'y', 'withdraw'].map((method) => Reflect.get(carol, method)(1))))
  expect(await counts(registry)).toEqual({
    [series('withdraw', 'done')]: 1,
    [series('withdraw', 'error')]: 1,
    [series('(other)', 'config')]: 2,
  })
})
