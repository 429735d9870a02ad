/** Functions that throw before they return a promise, round after round: every span ends with the error, and nothing keeps it. */
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { join } from '../fleet/members.js'
import { rounds, tell } from '../support/form.js'
import { clock, record, useCluster, withOrders } from '../support/memory.js'
import { processor, recordEachTest } from './recorded-spans.js'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

useCluster(withOrders)
recordEachTest()

function fail(): never {
  throw Object.assign(new Error('at once'), { code: 'BROKEN' })
}

test('the spans of failed calls end, and are freed', async () => {
  const times = rounds(100, 10_000)
  const sideBySide = 20
  const { client, fleet } = await join('a', { start: fail })
  const leadership = await clock.settle(client.acquire('writer'))
  const begun: WeakRef<object>[] = []
  const ended: Record<string, number> = {}
  processor.onStart = (span) => begun.push(new WeakRef(span))
  processor.onEnd = ({ name, attributes }) => {
    const key = `${name} ${String(attributes['error.type'] ?? attributes['mandate.outcome'])}`
    ended[key] = (ended[key] ?? 0) + 1
  }
  const failOnce = (index: number) =>
    Promise.allSettled([
      client.lead(`job-${index}`, fail),
      fleet.open(`tenant-${index}`),
      leadership.transact(fail),
      leadership.send({ ...record('1'), codec: { encode: fail } }),
    ])
  for (let round = 0; round < times; round += sideBySide) {
    await clock.settle(Promise.all(Array.from({ length: sideBySide }, (_, index) => failOnce(index))))
    await clock.advance(100)
  }
  await clock.advance(60_000)
  expect(ended).toEqual({
    'mandate.acquire won': times,
    'mandate.resign resigned': times,
    'mandate.write BROKEN': times,
    'mandate.transact BROKEN': times,
    'mandate.entity.claim won': times,
    'mandate.entity.start BROKEN': times,
    'mandate.entity.release vacated': times,
  })
  expect(begun).toHaveLength(7 * times)
  await setImmediate()
  collectGarbage()
  const kept = begun.filter((span) => span.deref() !== undefined).length
  tell(`${kept} of ${begun.length} spans are still in memory`)
  // The async contexts of the last rounds may live on in timers and promises.
  expect(kept).toBeLessThan(50)
})
