/** The guide's recipe for an inner call that changes state, through a kill and a retry by the caller. */
import { expect, test } from 'vitest'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { type Accounts, ending, timeoutAfter } from '../../entities/accounts.js'
import { clock, withDelays } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'
import { accountModule, recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'

useProcesses(withDelays)

interface Definition<Entities> {
  serve(options: object): Promise<unknown>
  connect(options: object): Entities
}
interface Recipe {
  readonly Account: Definition<Accounts>
  readonly Customer: Definition<{ get(name: string): { reward(input: object, options: object): Promise<number> } }>
}

const printed = recipeOf('entities.md', '## Call another entity')

test.each([
  ['as printed', printed, 100],
  ['without its id', printed.replace(/, \{ id: .* \}\)/, ')'), 200],
])('a retry after a kill, with the recipe %s', async (_, code, balance) => {
  const { Account, Customer } = (await run(`${accountModule()}\n${code}\nreturn { Account, Customer }`)) as Recipe
  const network = new MemoryNetwork()
  const start = (name: string) => {
    const started = startProcess(name, { leaseMs: 6_000 })
    network.attach(started.client)
    return started
  }
  const [bank, doomed, { client }] = [start('bank'), start('doomed'), start('caller')]
  await clock.settle(Promise.all([Account.serve({ client: bank.client }), Customer.serve({ client: doomed.client })]))
  await clock.advance(2_000)
  const [account, carol] = [Account.connect({ client }).get('carol'), Customer.connect({ client }).get('carol')]
  const reward = (signal?: AbortSignal) => carol.reward({ order: '17', amount: 100 }, { id: 'order-17', signal })
  const { carry } = network
  network.carry = async (request, respond) => {
    const response = await carry(request, respond)
    if (Buffer.from(response.body).includes('"result":100')) {
      network.carry = carry
      killProcess(doomed)
    }
    return response
  }

  expect(await clock.settle(ending(reward(timeoutAfter(2_000))))).toBe(DOMException.TIMEOUT_ERR)
  expect(await clock.settle(account.balance())).toBe(100)
  await clock.settle(Customer.serve({ client: start('next').client }))
  expect([await clock.settle(reward()), await clock.settle(account.balance())]).toEqual([balance, balance])
})
