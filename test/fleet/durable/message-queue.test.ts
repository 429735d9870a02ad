/** The queue of pending messages against a sorted list. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { MessageQueue, type MessageRef } from '../../../src/fleet/durable/store/message-queue.js'

type Kind = 'timers' | 'undelayed'
type Step = { add: MessageRef } | { take: Kind | 'earliest' } | { keep: Kind; unlessMultipleOf: number } | 'drain'

const kinds = ['timers', 'undelayed'] as const
const aRef = fc.record({
  isTimer: fc.boolean(),
  // Few times, so that many are equal. Times and offsets exceed 32 bits.
  dueAt: fc.nat(8).map((ms) => 2 ** 42 + ms),
  offset: fc.maxSafeNat(),
  hash: fc.nat(2 ** 32 - 1),
})
const aStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 60, arbitrary: fc.record({ add: aRef }) },
  { weight: 30, arbitrary: fc.record({ take: fc.constantFrom(...kinds, 'earliest') }) },
  {
    weight: 2,
    arbitrary: fc.record({ keep: fc.constantFrom(...kinds), unlessMultipleOf: fc.integer({ min: 1, max: 9 }) }),
  },
  { weight: 1, arbitrary: fc.constant('drain' as const) },
)

const byOffset = (a: MessageRef, b: MessageRef): number => a.offset - b.offset
const orders = { undelayed: byOffset, timers: (a: MessageRef, b: MessageRef) => a.dueAt - b.dueAt || byOffset(a, b) }
const firstDueAt = ([first]: readonly MessageRef[]): number => first?.dueAt ?? Number.POSITIVE_INFINITY
const textOf = (ref: MessageRef | undefined): string => `${ref?.isTimer} ${ref?.dueAt} ${ref?.offset} ${ref?.hash}`

test('timers come out by time and then offset, and undelayed messages by offset alone', () => {
  let longest = 0
  fc.assert(
    fc.property(fc.array(aStep, { maxLength: 300, size: 'max' }), (steps) => {
      const queue = new MessageQueue()
      const lists: Record<Kind, MessageRef[]> = { timers: [], undelayed: [] }
      const offsets = new Set<number>()
      const found: unknown[] = []
      const wanted: unknown[] = []
      const take = (kind: Kind | 'earliest'): void => {
        const earliest = firstDueAt(lists.timers) < firstDueAt(lists.undelayed) ? 'timers' : 'undelayed'
        found.push(textOf(queue[kind].take()))
        wanted.push(textOf(lists[kind === 'earliest' ? earliest : kind].shift()))
      }
      for (const step of steps) {
        if (step === 'drain') {
          found.push([...queue.drain()].sort(byOffset).map(textOf))
          wanted.push([...lists.timers.splice(0), ...lists.undelayed.splice(0)].sort(byOffset).map(textOf))
        } else if ('take' in step) take(step.take)
        else if ('keep' in step) {
          const isWanted = ({ hash }: MessageRef): boolean => hash % step.unlessMultipleOf !== 0
          queue[step.keep].keepOnly(isWanted)
          lists[step.keep] = lists[step.keep].filter(isWanted)
        } else if (!offsets.has(step.add.offset)) {
          const kind = step.add.isTimer ? 'timers' : 'undelayed'
          offsets.add(step.add.offset)
          queue.add(step.add)
          lists[kind] = [...lists[kind], step.add].sort(orders[kind])
        }
        found.push(queue.size, ...kinds.flatMap((kind) => [textOf(queue[kind].first), queue[kind].firstDueAt]))
        wanted.push(
          lists.timers.length + lists.undelayed.length,
          ...kinds.flatMap((kind) => [textOf(lists[kind][0]), firstDueAt(lists[kind])]),
        )
        longest = Math.max(longest, lists.timers.length)
      }
      for (let left = queue.size; left >= 0; left--) take('earliest')
      expect(found).toEqual(wanted)
    }),
  )
  expect(longest).toBeGreaterThan(31)
})
