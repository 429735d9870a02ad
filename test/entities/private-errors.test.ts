/** The text of a user's error stays in the state topic, and the advice for a stuck message runs as printed. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { discardAdvice, releaseAdvice } from '../../src/base/waiting-advice.js'
import { printableCommand } from '../../src/cli/output/printable.js'
import type { MethodTurn } from '../../src/entities/types.js'
import { clock, cluster, failure, newClient } from '../support/memory.js'
import { Account, defineAccount, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

const secret = 'https://10.0.0.7/ship?api_key=k3y'
const refused = Object.assign(new Error(`connect ${secret}`), { code: 'ECONNREFUSED' })

/** Sends carol a message, and returns what the owner, a reader of the state and all others see of it. */
async function stuckOn(body: (turn: MethodTurn) => unknown) {
  const owner = processOf('a')
  const accounts = await served(owner)
  const method = script((_, turn) => body(turn))
  await clock.settle(accounts.get('desk').run(script((_, turn) => turn.send(Account.message('carol').run(method)))))
  await clock.advance(20_000)
  const shared = ['__coordination_state', '__coordination_fleet'].flatMap((topic) => cluster.committed(topic))
  const findings = await clock.settle(newClient().verify())
  return {
    own: [accounts.fleet.health().problem, owner.warnings.join()],
    stored: (await clock.settle(accounts.fleet.messages('carol'))).messages[0],
    reported: (await clock.settle(accounts.fleet.backlog())).stuckMessages,
    finding: findings.find(({ code }) => code === 'stuck-message'),
    shared: shared.map(({ value }) => Buffer.from(value ?? '').toString()).join(),
  }
}

test('only the name and the code of an error reach the topics that all fleets read', async () => {
  const seen = await stuckOn(() => Promise.reject(new TypeError(`POST ${secret}`, { cause: refused })))
  expect(seen.reported).toMatchObject([{ entity: 'carol', error: 'TypeError', reason: 'ECONNREFUSED' }])
  expect(seen.shared).toContain('ECONNREFUSED')
  expect(seen.shared).not.toMatch(/api_key|10\.0\.0\.7/)
  for (const text of [...seen.own, seen.stored?.error, seen.stored?.reason]) expect(text).toContain(secret)
  for (const text of [...seen.own, seen.finding?.remedy])
    expect(text).toContain(`discard accounts carol ${seen.stored?.id}\`, which ends a repeating timer for good`)
})

test('a hold is reported with both commands, and its reason stays with the state', async () => {
  const Bank = defineAccount({ name: 'bank', partitions: 1 })
  await served(processOf('other'), {}, Bank)
  const seen = await stuckOn(async (turn) => {
    for (const amount of [10, -10]) await turn.of(Bank).get('card').deposit(amount)
    throw refused
  })
  expect(seen.reported).toMatchObject([{ entity: 'carol', error: 'it is held' }])
  expect(seen.shared).not.toMatch(/api_key|10\.0\.0\.7/)
  for (const text of [...seen.own, seen.stored?.held]) expect(text).toContain(secret)
  expect(seen.finding?.found).toMatch(/to 'carol' is held$/)
  for (const text of [...seen.own, seen.finding?.remedy])
    for (const choice of ['keep', 'repeat'])
      expect(text).toContain(`\`mandate fleet retry accounts carol --inner-calls ${choice}\``)
})

test("the key of a refused record reaches neither an entity's caller nor the topics that all fleets read", async () => {
  const record = { topic: 'small', messages: [{ key: 'ann@example.com', value: 'x'.repeat(2_000) }] }
  cluster.createTopic('small', { configs: { 'max.message.bytes': '1000' } })
  const send = (turn: MethodTurn) => turn.send(record)
  expect(JSON.stringify(await stuckOn(send))).not.toContain('ann@')
  const accounts = await served(processOf('b'))
  const error = await failure(accounts.get('dave').run(script((_, turn) => send(turn))))
  expect(error).toMatchObject({ code: 'REFUSED', topic: 'small' })
  expect(JSON.stringify(error)).not.toMatch(/ann@|index/)
})

test('a held message is named before those that have failed for longer', async () => {
  const accounts = await served(processOf('a'))
  const send = (entity: string, method: number) =>
    clock.settle(accounts.get('desk').run(script((_, turn) => turn.send(Account.message(entity).run(method)))))
  await send(
    'failing',
    script(() => Promise.reject(refused)),
  )
  await clock.advance(5_000)
  const undoes = script(async (_, turn) => {
    for (const amount of [10, -10]) await turn.of(Account).get('card').deposit(amount)
    throw refused
  })
  await send('held', undoes)
  await clock.advance(20_000)
  expect(accounts.fleet.health().problem).toContain("to 'held' is held")
  const { stuckMessages } = await clock.settle(accounts.fleet.backlog())
  expect(stuckMessages.map(({ entity }) => entity)).toEqual(['held', 'failing'])
})

test.each(['-x', "a'; echo b; '", '$HOME *', 'a\n\u200bé\\n'])(
  'a shell reads the entity %j from the advice',
  (entity) => {
    const advice = printableCommand(`${releaseAdvice('shop', entity)} ${discardAdvice('shop', entity, 'id')}`)
    const lines = [...advice.matchAll(/`mandate fleet (.*?)`/g)].map(([, words]) => `printf '[%s]' ${words}; echo`)
    const expected = entity.startsWith('-')
      ? ['keep', 'repeat'].map((choice) => ['retry', '--inner-calls', choice, '--', 'shop', entity])
      : ['keep', 'repeat'].map((choice) => ['retry', 'shop', entity, '--inner-calls', choice])
    expected.push(['discard', ...(entity.startsWith('-') ? ['--'] : []), 'shop', entity, 'id'])
    const printed = execFileSync('bash', ['-c', lines.join('\n')], { encoding: 'utf8' })
    expect(printed).toBe(expected.map((words) => `[${words.join('][')}]\n`).join(''))
  },
)
