/** `testEntities` under fake timers that were set before the library was loaded. */
import { expect, onTestFinished, test, vi } from 'vitest'

test('calls, messages and timers run', async () => {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate', 'queueMicrotask', 'Date', 'performance'],
  })
  onTestFinished(() => void vi.useRealTimers())
  const { testEntities } = await import('../../src/testing/index.js')
  const { Account, script } = await import('../entities/accounts.js')
  const world = await testEntities([Account])
  await world
    .of(Account)
    .get('carol')
    .run(script(async (_, turn) => turn.send(Account.message('bob', { afterMs: 5 }).deposit(1))))
  await world.advance(10)
  expect(await world.of(Account).get('bob').balance()).toBe(1)
  await world.close()
}, 60_000)
