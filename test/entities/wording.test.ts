/** The author of a definition hears only of what that author has typed. */
import { expect, test } from 'vitest'
import { membersTable } from '../../src/cli/output/fleet-text.js'
import { programOf } from '../../src/cli/program.js'
import { createTopics } from '../support/input-topic.js'
import { clock, cluster, failure, pause } from '../support/memory.js'
import { Account, connected, defineAccount, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

const lowerLevel = /durable|placement|receiv|update|shard|forward|\bhandle\b|open\(|`start`|\bfinish\b|Role '/i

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
  expect([...member.warnings, accounts.fleet.health().problem].join()).not.toMatch(lowerLevel)
})

test('the usual mistakes', async () => {
  createTopics(2)
  const member = processOf('a')
  const { client } = member
  const accounts = await served(member)
  const run = (method: Parameters<typeof script>[0]) => accounts.get('carol').run(script(method))
  const skip = () => undefined
  void accounts.feed('in', skip)
  await clock.advance(3_000)
  const table = membersTable(await clock.settle(accounts.fleet.members()))
  expect(table).toContain('2 partitions, 2 feed() or lead() tasks')
  const mistakes: (() => unknown)[] = [
    () => defineAccount({ name: 'my accounts' }),
    () => defineAccount({ idMs: -1 }),
    () => defineAccount({ migrations: [1] }),
    () => defineAccount({ retry: { pausesMs: [] } }),
    () => defineAccount({ retry: { attempts: 3 } }),
    () => defineAccount({ timeoutMS: 1 }),
    () => defineAccount({ retries: 3 }),
    () => Account.serve({ client, weight: -1 }),
    () => Account.serve({ client }),
    () => accounts.feed('in', skip),
    () => accounts.feed('missing', skip),
    () => accounts.feed('orders', skip, { maxMessages: -1 }),
    () => accounts.get('/carol'),
    () => accounts.get('carol').echo(1n),
    () => run((state) => void Object.assign(state, { text: 'x'.repeat(1_000_000) })),
    () => run(() => accounts.get('carol').deposit(1)),
    () => run(() => accounts.fleet.forget('carol')),
    () => run((_, turn) => turn.send(defineAccount({ name: 'unserved' }).message('bob').deposit(1))),
    () => defineAccount({ name: 'unserved' }).connect({ client }).fleet.messages('bob'),
    () => accounts.fleet.discard('carol', '7Zk2pQ0aLx9RtB4w'),
    () => accounts.fleet.move('/in/0'),
    () => accounts.fleet.leave().then(() => accounts.get('carol').deposit(1)),
  ]
  for (const mistake of mistakes) {
    const error = await failure(Promise.resolve().then(mistake))
    expect.soft(error, String(mistake)).toMatchObject({ code: expect.any(String) })
    expect.soft(String(error)).not.toMatch(lowerLevel)
  }
  expect([table, ...member.warnings].join()).not.toMatch(lowerLevel)
})

test('the help of mandate fleet, but for the names of flags', () => {
  const fleet = programOf('0', [], () => undefined).commands.filter((command) => command.name() === 'fleet')
  const help = fleet.flatMap((one) => [one, ...one.commands]).map((command) => command.helpInformation())
  expect(help.join()).toContain('discard')
  expect(help.join().replaceAll(/--[a-z]+/g, '')).not.toMatch(lowerLevel)
})

test('a feed that may not read its offsets', async () => {
  createTopics(2)
  const member = processOf('a')
  const accounts = await served(member)
  void accounts.feed('in', () => undefined)
  await clock.advance(500)
  cluster.rule({ when: ({ request }) => request.api === 'OffsetFetch' }, { do: 'answer', errorCode: 30 })
  await clock.advance(10_000)
  expect(member.warnings.join()).toContain("The work of the feed partition '/in/0' threw")
  expect([...member.warnings, accounts.fleet.health().problem].join()).not.toMatch(lowerLevel)
})
