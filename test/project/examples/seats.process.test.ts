/** The seat holds. The test sets the broker's clock ahead, so that no result depends on the speed of the machine. */
import { expect, test } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { startServing } from './served.js'

type Seat = Record<'hold' | 'buy', (seat: unknown, customer: string) => boolean> & { status(): string }

const hourMs = 3_600_000

test('a hold expires after a crash, unless the seat was bought or held anew', async () => {
  let aheadMs = 0
  const runtime: Runtime = { ...systemRuntime, wallNow: () => systemRuntime.wallNow() + aheadMs }
  await using broker = await startDevBroker({ cluster: new MemoryCluster({ runtime }) })
  const start = () => startServing<Seat>('examples/seats.mjs', broker.bootstrap, { HOLD_MS: String(3 * hourMs) })

  const first = await start()
  for (const seat of ['bought', 'renewed', 'left']) expect(await first.get(seat).hold('ann')).toBe(true)
  expect(await first.get('left').hold('bob')).toBe(false)
  expect(await first.get('left').buy('bob')).toBe(false)
  expect(await first.get('unheld').buy('bob')).toBe(false)
  const bought = first.get('bought')
  expect([await bought.buy('ann'), await bought.buy('ann'), await bought.hold('ann')]).toEqual([true, true, false])
  await first.program.end()

  aheadMs = 2 * hourMs
  const second = await start()
  expect(await second.get('renewed').hold('ann')).toBe(true)
  await second.program.end()

  aheadMs = 4 * hourMs
  const third = await start()
  await eventually(async () => (await third.get('left').status()) === 'free')
  const statuses = await Promise.all(['left', 'bought', 'renewed'].map((seat) => third.get(seat).status()))
  expect(statuses).toEqual(['free', 'sold', 'held'])
  expect(await third.get('left').buy('ann')).toBe(false)
  expect(await third.get('left').hold('bob')).toBe(true)
  third.program.signal('SIGTERM')
  expect(await third.program.ended, third.program.output).toBe(0)
})
