/** `onReplay` is called exactly for the updates that resolve with a stored response. */
import { expect, test } from 'vitest'
import type { DurableEntity } from '../../../src/fleet/index.js'
import { fakeEntity } from '../../../src/testing/index.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { debit, joined, outcomes, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

/** The outcome of a debit, after the calls of `onReplay` that came before it. */
async function paid(entity: Pick<DurableEntity<Wallet>, 'update'>, id: string, topic = 'orders'): Promise<string> {
  let replays = ''
  const onReplay = (): void => {
    replays += 'replay '
  }
  const outcome = await entity.update(debit(1, topic), { id, fingerprint: topic, onReplay }).catch(({ code }) => code)
  return `${replays}${outcome}`
}

test.each(['here', 'partition'] as const)(
  'behind the first call, later, and on a later owner: %s',
  async (placement) => {
    const a = await joined('a', { fleet: { placement } })
    const acme = await wallet(a)
    expect(await outcomes([paid(acme, '1'), paid(acme, '1'), paid(acme, '2')])).toEqual(['99', 'replay 99', '98'])
    expect(await outcomes([paid(acme, '1'), paid(acme, '1', 'other')])).toEqual(['replay 99', 'CONFIG'])
    const failed = await outcomes([paid(acme, '3', 'missing'), paid(acme, '3', 'missing')])
    expect(failed).toEqual(['REFUSED', 'TRANSACTION_ABORTED'])
    await clock.settle(a.client.close())
    const later = await wallet(await joined('b', { fleet: { placement } }))
    expect(await outcomes([paid(later, '2'), paid(later, '3')])).toEqual(['replay 98', '97'])
  },
)

test('a fake entity reports replays too', async () => {
  const acme = fakeEntity({ name: 'acme', durable: { initial: (): Wallet => ({ balance: 10 }) } })
  expect([await paid(acme, '1'), await paid(acme, '1')]).toEqual(['9', 'replay 9'])
})

test('a callback that throws or rejects only warns, with its error', async () => {
  const warnings: string[] = []
  const a = await joined('a', { client: { logger: warningsTo(warnings, withCause) } })
  const acme = await wallet(a)
  const throws = (): never => {
    throw new Error('headers were sent')
  }
  const rejects = (): unknown => Promise.reject(new Error('later'))
  const calls = [throws, throws, rejects].map((onReplay) => acme.update(debit(1), { id: '1', onReplay }))
  expect(await outcomes(calls)).toEqual([99, 99, 99])
  expect(warnings.join()).toMatch(/^onReplay[^,]*( headers were sent[^,]*){2},onReplay[^,]*( later[^,]*){2}$/)
})
