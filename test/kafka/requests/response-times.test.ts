import { expect, test } from 'vitest'
import { type EndTiming, ResponseTimes } from '../../../src/kafka/requests/response-times.js'
import { ManualClock } from '../../../src/testing/index.js'

/** Runs steps such as `dial`, `wait 2000`, `block 2000`, `respond` and `fail`. The last two end all open requests. */
async function responseMsAfter(steps: string): Promise<number> {
  const clock = new ManualClock()
  const times = new ResponseTimes(clock, () => undefined)
  const open: (EndTiming | undefined)[] = []
  for (const [step, ms] of steps.split(', ').map((text) => text.split(' '))) {
    if (step === 'dial') open.push(times.timeDial())
    else if (step === 'lookup') open.push(times.timeLookup())
    else if (step === 'write') open.push(times.timeOther())
    else if (step === 'wait') await clock.advance(Number(ms))
    else if (step === 'block') {
      clock.leap(Number(ms))
      await clock.advance(0)
    } else for (const end of open.splice(0)) end?.(step === 'respond')
  }
  expect(clock.pendingTimers).toBe(0)
  return times.responseMs
}

const slow = 'dial, wait 2000, respond, lookup, wait 3000, respond'
const twice = (steps: string): string => `${steps}, ${steps}`

test.each([
  ['two slow responses in a row', slow, 2_000],
  ['a quicker slow response', `${slow}, write, wait 900, respond`, 900],
  ['a quick dial, which says nothing', `${slow}, dial, respond`, 2_000],
  ['a quick response', `${slow}, write, wait 5, respond`, 0],
  ['a minute without a response', `${slow}, wait 60000`, 0],
  ['one slow dial', 'dial, wait 4000, respond', 0],
  ['one stall of many requests', 'lookup, dial, wait 1000, lookup, dial, wait 3000, respond', 0],
  ['a quick response between two slow ones', twice('dial, wait 2000, respond, write, respond'), 0],
  ['two slow dials far apart', 'dial, wait 2000, respond, wait 60000, dial, wait 2000, respond', 0],
  ['timeouts', twice('dial, lookup, wait 5000, fail'), 0],
  ['writes that wait for a silent replica', twice('write, wait 9000, respond'), 0],
  ['a slow dial, and such writes', `dial, wait 2000, respond, ${twice('write, wait 9000, respond')}`, 0],
  ['long blocks of the event loop', twice('dial, lookup, block 4000, respond'), 0],
  ['many short blocks', twice(`dial, lookup, ${twice(twice(twice('block 300')))}, respond`), 0],
])('after %s', async (_, steps, expected) => {
  expect(await responseMsAfter(steps)).toBe(expected)
})
