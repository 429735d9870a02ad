/** Promises of the last release that the comparison calls broken, although programs keep working. A release empties the list. */
import type { Waiver } from './waiver-check.js'

export const waivers: readonly Waiver[] = [
  {
    promises: [
      'mandate Leadership.read#2()',
      'mandate Leadership.read#2(2)',
      'mandate/testing FakeLeadership.read#2()',
      'mandate/testing FakeLeadership.read#2(2)',
    ],
    reason: 'The overload without a group is unchanged and still the last, but is no longer the second.',
    program: `
      import type { Leadership, ReadBatch, ReadOptions } from 'mandate'
      import { type FakeLeadership, fakeLeadership } from 'mandate/testing'

      const fake: FakeLeadership = fakeLeadership({ role: 'reader' })
      const leadership: Leadership = fake
      fake.append({ topic: 'orders', messages: [{ value: 'open' }] })
      const options: ReadOptions = { until: 'end' }
      const loops: AsyncIterableIterator<ReadBatch>[] = [leadership.read('orders', options), fake.read('orders', options)]
      const offsets: string[] = []
      for (const loop of loops) for await (const { nextOffset } of loop) offsets.push(nextOffset)
      if (offsets.join() !== '1,1') throw new Error(offsets.join())
    `,
  },
]
