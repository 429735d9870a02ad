/** The seat holds. The test sets the broker's clock ahead, so that no result depends on the speed of the machine. */
import { expect, onTestFinished, test } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { freePorts } from '../../support/free-ports.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'

const hourMs = 3_600_000

test('a hold expires after a crash, unless the seat was bought or held anew', async () => {
  let aheadMs = 0
  const runtime: Runtime = { ...systemRuntime, wallNow: () => systemRuntime.wallNow() + aheadMs }
  await using broker = await startDevBroker({ cluster: new MemoryCluster({ runtime }) })
  const [host, [port = 0]] = [ownLoopback(), await freePorts(1)]
  const ask = async (method: string, path: string): Promise<string> => {
    const response = await fetch(`http://${host}:${port}/seats/${path}`, { method })
    return `${response.status} ${await response.text()}`
  }
  // The example asks its callers to repeat after a 5xx.
  const answer = (path: string, method = 'POST'): Promise<string> =>
    eventually(async () => {
      const text = await ask(method, path)
      expect(text).not.toMatch(/^5/)
      return text.replace(/\{"status":"(\w+)"\}/, '$1')
    })
  const start = (): Program => {
    const variables = { POD_NAME: 'a', POD_IP: host, PORT: String(port), HOLD_MS: String(3 * hourMs) }
    const program = new Program('examples/seats.mjs', broker.bootstrap, [], variables)
    onTestFinished(() => program.end())
    return program
  }

  const first = start()
  for (const seat of ['bought', 'renewed', 'left']) expect(await answer(`${seat}/hold/ann`)).toBe('200 held')
  expect(await answer('left/hold/bob')).toBe('409 held')
  expect(await answer('left/buy/bob')).toBe('409 held')
  expect(await answer('unheld/buy/bob')).toBe('409 free')
  expect(await answer('%2Fbad/hold/bob')).toMatch(/^400 /)
  expect([await answer('bought/buy/ann'), await answer('bought/buy/ann')]).toEqual(['200 sold', '200 sold'])
  expect(await answer('bought/hold/ann')).toBe('409 sold')
  await first.end()

  aheadMs = 2 * hourMs
  const second = start()
  expect(await answer('renewed/hold/ann')).toBe('200 held')
  await second.end()

  aheadMs = 4 * hourMs
  const third = start()
  await eventually(async () => (await answer('left', 'GET')) === '200 free')
  const statuses = await Promise.all(['left', 'bought', 'renewed'].map((seat) => answer(seat, 'GET')))
  expect(statuses).toEqual(['200 free', '200 sold', '200 held'])
  expect(await answer('left/buy/ann')).toBe('409 free')
  expect(await answer('left/hold/bob')).toBe('200 held')
  third.signal('SIGTERM')
  expect(await third.ended, third.output).toBe(0)
})
