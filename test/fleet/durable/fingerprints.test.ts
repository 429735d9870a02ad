/** A known id with another fingerprint is refused. */
import { expect, test } from 'vitest'
import { fakeEntity } from '../../../src/testing/index.js'
import { clock, failure, useCluster, withOrders } from '../../support/memory.js'
import { balanceOf, debit, joined, outcomes, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

const hold = { id: '4711', fingerprint: 'hold' }
const capture = { id: '4711', fingerprint: 'capture' }
const refused = { code: 'CONFIG', option: 'fingerprint', message: expect.stringMatching(/'acme'.*"4711".*fingerprint/) }

test.each([0, 600])('in flight, committed and on a later owner, with an answer of %i characters', async (length) => {
  const a = await joined('a', { idMs: 60_000 })
  const acme = await wallet(a)
  const pay = (state: Wallet): string | undefined => (state.balance-- && length > 0 ? 'x'.repeat(length) : undefined)
  const answer = pay({ balance: 1 })
  const calls = [{ id: 'before' }, hold, capture, hold].map((options) => acme.update(pay, options))
  expect(await outcomes(calls)).toEqual([answer, answer, 'CONFIG', answer])
  expect(await failure(acme.update(pay, capture))).toMatchObject(refused)
  await clock.settle(a.client.close())
  const later = await wallet(await joined('b', { idMs: 60_000 }))
  await clock.settle(later.update(pay, { id: 'after' }))
  expect(await failure(later.update(pay, capture))).toMatchObject(refused)
  expect(await failure(later.update(pay, { ...hold, fingerprint: '' }))).toMatchObject(refused)
  const repeats = [hold, { id: hold.id }, { id: 'before', fingerprint: 'any' }]
  expect(await outcomes(repeats.map((options) => later.update(pay, options)))).toEqual([answer, answer, answer])
  expect(await balanceOf(later)).toBe(97)
  await clock.advance(61_000)
  expect(await outcomes([later.update(debit(1), capture)])).toEqual([96])
})

test('no refusal rests on an update that fails', async () => {
  const acme = await wallet(await joined('a'))
  const calls = [acme.update(debit(1, 'missing'), hold), acme.update(debit(2), capture)]
  expect(await outcomes(calls)).toEqual(['REFUSED', 'TRANSACTION_ABORTED'])
  expect(await outcomes([acme.update(debit(2), capture)])).toEqual([98])
})

test('a fake entity refuses too, and tells a bad call from a used id', async () => {
  const acme = fakeEntity({ name: 'acme', durable: { initial: (): Wallet => ({ balance: 10 }) } })
  expect(await acme.update(debit(3), hold)).toBe(7)
  await expect(acme.update(debit(3), capture)).rejects.toMatchObject(refused)
  await expect(acme.update(debit(3), { fingerprint: 'hold' })).rejects.toMatchObject({ code: 'CONFIG', option: 'id' })
  const noText = acme.update(debit(3), { id: 'x', fingerprint: {} as never })
  await expect(noText).rejects.toMatchObject({ code: 'CONFIG', option: 'update.fingerprint' })
})
