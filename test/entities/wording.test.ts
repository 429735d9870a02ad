/** The author of a definition hears only of what that author has typed. */
import { expect, test } from 'vitest'
import { clock, failure, pause } from '../support/memory.js'
import { Account, connected, defineAccount, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

const lowerLevel = /durable\.|placement|receive`|update|Role '/

test('a topic of another kind of fleet', async () => {
  const { client } = processOf('a')
  await clock.settle(client.prepareTopic({ durable: ['accounts'] }))
  const error = await failure(Account.serve({ client }))
  expect(error).toMatchObject({
    code: 'TOPIC',
    setting: 'placement',
    message: expect.stringContaining('let serve() create it'),
  })
  expect(String(error)).not.toMatch(lowerLevel)
})

test('the errors of calls', async () => {
  const carol = (await served(undefined, {}, defineAccount({ maxIds: 2, timeoutMs: 1_000 }))).get('carol')
  const errors = [
    await failure(carol.run(script(() => pause(5_000)))),
    await failure(carol.run(script((state) => void Object.assign(state, { tags: new Set() })))),
    await failure(carol.deposit(1, { id: 'x' }).then(() => carol.deposit(2, { id: 'x' }))),
    await failure(carol.deposit(1).then(() => carol.deposit(1))),
  ]
  for (const error of errors) expect(String(error)).toMatch(/'carol' of 'accounts'/)
  expect(errors.join()).not.toMatch(lowerLevel)
})

test('a failing message and a failing timer are named with their method', async () => {
  const member = processOf('a')
  const accounts = await served(member)
  await clock.settle(
    accounts.get('carol').run(
      script((_, turn) => {
        turn.send(Account.message('bob').withdraw(1))
        turn.setTimer('fee', Account.timer.withdraw(1), { afterMs: 0 })
      }),
    ),
  )
  await clock.advance(12_000)
  for (const name of ['bob', 'carol']) expect(member.warnings.join()).toContain(`(withdraw) to '${name}' has failed`)
  const { stuckMessages } = await clock.settle(connected().fleet.backlog())
  expect(stuckMessages).toMatchObject([{ method: 'withdraw' }, { method: 'withdraw' }])
})
