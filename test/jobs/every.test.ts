/** `@every`: due times at the multiples of a period since 1970. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseCron } from '../../src/jobs/cron.js'
import { advanceTo, called, hour, minute, replica, setTime, stop, ten, useReplicas } from './replicas.js'

useReplicas()

test('each due time is the next multiple of the period', async () => {
  const unit = fc.constantFrom(...Object.entries({ s: 1_000, m: minute, h: hour, d: 24 * hour }))
  const property = fc.asyncProperty(
    fc.integer({ min: 1, max: 366 }),
    unit,
    fc.nat(4e12),
    async (count, [name, ms], now) => {
      const next = (await parseCron(`@every ${count}${name}`))(now)
      expect([next % (count * ms), next > now, next - count * ms <= now]).toEqual([0, true, true])
    },
  )
  await fc.assert(property)
})

test('seven days fall on Thursdays', async () => {
  expect(new Date((await parseCron(' @EVERY  7d ', 'Etc/UTC'))(ten)).toUTCString()).toBe(
    'Thu, 07 Jan 2027 00:00:00 GMT',
  )
})

test.each(['@every', '@every 0s', '@every 90', '@every 1h30m', '@every 500ms', '@every 5M', '@every 367d'])(
  '%s is refused with an example',
  async (cron) => {
    await expect(parseCron(cron)).rejects.toMatchObject({
      code: 'CONFIG',
      message: expect.stringContaining('@every 90m'),
    })
  },
)

test('a zone is refused, because it would move nothing', async () => {
  await expect(parseCron('@every 1d', 'Europe/Berlin')).rejects.toMatchObject({ code: 'CONFIG', option: 'timeZone' })
})

test('replicas that start apart keep one rhythm through a deploy', async () => {
  const options = { cron: '@every 90m', leaseMs: 15 * minute }
  setTime(ten + 20 * minute)
  const first = await replica('a', options)
  await advanceTo(ten + 47 * minute)
  await replica('b', options)
  await stop(first)
  await advanceTo(ten + 4 * hour)
  expect(called()).toEqual(['30.1', '120.1', '210.1'])
})
