/** The wallet on Express. */
import { expect, test } from 'vitest'
import { textOf } from '../docs/pages.js'
import { recipeOf } from '../docs/recipe-trial.js'
import { tryWallet } from './wallet-trial.js'

const path = 'examples/express/wallet.mjs'

test('debits once for a key, and stops under keep-alive load without cutting a request', async () => {
  await tryWallet(path)
})

test('has the stop of the guide', () => {
  const [stop = 'none'] = /^async function stop.*/ms.exec(recipeOf('routing.md', '## Stop')) ?? []
  expect(textOf(path).replace('accounts.leave', 'fleet.leave')).toContain(stop)
})
