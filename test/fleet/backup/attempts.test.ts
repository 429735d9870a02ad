/** A restored message keeps its stored inner calls, its hold, its pause and its place among the timers. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import type { MethodTurn } from '../../../src/entities/types.js'
import { type Entry, entryText } from '../../../src/fleet/backup/entries.js'
import { LineWriter } from '../../../src/fleet/backup/lines.js'
import { sendCommand } from '../../../src/fleet/operate/command.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { Account, defineAccount, idMs, processOf, script, served, useAccounts } from '../../entities/accounts.js'
import { clock } from '../../support/memory.js'
import { copyTopic, entriesOf, exported, imported } from './backups.js'

useAccounts()

type Definition = ReturnType<typeof defineAccount>
type Start = (turn: MethodTurn, method: number) => void

const sendsMessage: Start = (turn, method) => turn.send(Account.message('carol').run(method))
const starts: readonly (readonly [string, Start])[] = [
  ['message', sendsMessage],
  ['delayed message', (turn, method) => turn.send(Account.message('carol', { afterMs: 500 }).run(method))],
  ['named timer', (turn, method) => turn.setTimer('ship', Account.timer.run(method), { afterMs: 500 })],
]

/** Runs `body` for carol, with a later message behind it. Then it restores the fleet under another name. */
async function restored(start: Start, body: (turn: MethodTurn, Own: Definition, isCopy: boolean) => unknown) {
  const [Original, Copy] = [defineAccount({ partitions: 1 }), defineAccount({ name: 'copy', partitions: 1 })]
  let Own = Original
  const later: number[] = []
  const first = processOf('a')
  const carol = (await served(first, {}, Original)).get('carol')
  const method = script((_, turn) => body(turn, Own, Own === Copy))
  await clock.settle(carol.run(script((_, turn) => start(turn, method))))
  await clock.advance(2_000)
  const behind = script(() => void later.push(clock.wallNow()))
  await clock.settle(carol.run(script((_, turn) => turn.send(Original.message('carol').run(behind)))))
  await clock.settle(first.client.close())
  const { text } = await exported({}, 'accounts')
  await clock.advance(3 * idMs)
  await imported(text)
  Own = Copy
  const second = processOf('b')
  const copy = await served(second, {}, Copy)
  await clock.advance(35_000)
  return { copy, later, client: second.client, balance: () => clock.settle(copy.get('card').balance()) }
}

test.each(starts)('a %s that has charged does not charge again', async (_, start) => {
  const { balance, later } = await restored(start, async (turn, Own, isCopy) => {
    await turn.of(Own).get('card').deposit(10)
    if (!isCopy) throw new Error('503')
  })
  expect([await balance(), later.length]).toEqual([10, 1])
})

test.each(starts)('a held %s stays held, and keeps later messages waiting', async (_, start) => {
  const { copy, client, balance, later } = await restored(start, async (turn, Own, isCopy) => {
    for (const amount of [10, 5]) await turn.of(Own).get('card').deposit(amount)
    if (!isCopy) throw new Error('503')
  })
  expect([copy.fleet.health().problem, later]).toEqual([expect.stringContaining('is held, because'), []])
  const place = { topic: copyTopic, partition: 0, entity: 'carol' as EntityName }
  await clock.settle(sendCommand(internalsOf(client), place, { kind: 'retry', innerCalls: 'keep' }, {}))
  await clock.advance(2_000)
  expect([await balance(), later.length]).toEqual([15, 1])
})

test('a message whose called fleet is renamed too is held, and does not charge again after `keep`', async () => {
  const [Bank, Renamed] = [defineAccount({ name: 'bank' }), defineAccount({ name: 'renamed' })]
  const bank = processOf('bank')
  const cards = [await served(bank, {}, Bank), await served(bank, {}, Renamed)].map((one) => one.get('card'))
  const { copy, client, later } = await restored(sendsMessage, async (turn, _, isCopy) => {
    const card = turn.of(isCopy ? Renamed : Bank).get('card')
    for (const amount of isCopy ? [10, 10] : [10]) await card.deposit(amount)
    if (!isCopy) throw new Error('503')
  })
  expect(copy.fleet.health().problem).toContain("without repeating its earlier change of 'bank/card'")
  const place = { topic: copyTopic, partition: 0, entity: 'carol' as EntityName }
  await clock.settle(sendCommand(internalsOf(client), place, { kind: 'retry', innerCalls: 'keep' }, {}))
  await clock.advance(2_000)
  // Only the second deposit is new.
  expect(await clock.settle(Promise.all(cards.map((card) => card.balance())))).toEqual([10, 10])
  expect(later).toHaveLength(1)
})

test.each(starts)('a postponed %s waits until its time', async (_, start) => {
  let until = 0
  const { later } = await restored(start, (turn, _, isCopy) => {
    if (isCopy) return
    until = clock.wallNow() + 420_000
    turn.postpone({ afterMs: 420_000 })
  })
  expect(later).toEqual([])
  await clock.advance(30_000)
  expect(later).toEqual([expect.toSatisfy((at: number) => Math.abs(at - until) < 1_000)])
})

test.each([
  ['a payment that was sent in time runs before the timer that cancels', true, ['pay', 'cancel']],
  ['an old backup does not say when a message was sent, so its timer runs first', false, ['cancel', 'pay']],
])('%s', async (_, hasSentAt, order) => {
  const ran: string[] = []
  const [pay = 0, cancel = 0] = ['pay', 'cancel'].map((name) => script(() => void ran.push(name)))
  const [Original, first] = [defineAccount(), processOf('a')]
  const carol = (await served(first, {}, Original)).get('carol')
  await clock.settle(
    carol.run(script((_, turn) => turn.setTimer('cancel', Account.timer.run(cancel), { afterMs: 60_000 }))),
  )
  await clock.settle(first.client.close())
  const shop = await clock.settle(processOf('shop').client.acquire('shop'))
  await clock.settle(shop.send(Original.message('carol').run(pay)))
  const writer = new LineWriter()
  const entries = entriesOf((await exported({}, 'accounts')).text)
  const lines = entries.map(({ crc: _crc, ...entry }) => (hasSentAt ? entry : { ...entry, sentAt: undefined }))
  await clock.advance(120_000)
  await imported(lines.map((entry) => writer.line(entryText(entry as unknown as Entry))).join(''))
  await served(processOf('b'), {}, defineAccount({ name: 'copy' }))
  await clock.advance(5_000)
  expect(ran).toEqual(order)
})
