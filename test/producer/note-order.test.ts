/** A leader whose checkpoints overtake each other gets one warning, and other sequences of notes get none. */
import { expect, test } from 'vitest'
import { isDisordered, noNotes, orderAfter } from '../../src/producer/note-order.js'
import { leader } from '../consumer/readers.js'
import { clock, pause, useCluster } from '../support/memory.js'

useCluster({ topics: ['out'] })

const upTo = (last: number): number[] => Array.from({ length: last }, (_, index) => index + 1)

test('a listener that awaits a lookup before each send is warned once', async () => {
  const { leadership, warnings } = await leader()
  const listen = async (seq: number): Promise<unknown> => {
    await pause(100 * seq + ((seq * 7_919) % 300))
    return await leadership.send({ topic: 'out', messages: [{ value: 'event' }] }, { note: String(seq) })
  }
  await clock.settle(Promise.all(upTo(100).map(listen)))
  expect(warnings).toEqual([expect.stringContaining('go back and forth')])
})

test.each<[string, readonly (number | string)[]]>([
  ['a cursor that rises', upTo(20)],
  ['a cursor that stands still in between', upTo(20).flatMap((seq) => [seq, seq])],
  ['a countdown', upTo(20).reverse()],
  ['pages that begin anew, and grow', upTo(8).flatMap((round) => upTo(round + 1))],
  ['two old runs that are repeated by hand', [10, 20, 10, 30, 40, 20, 50]],
  ['tokens', ['b', 'a', 'c', 'b', 'd', 'c', 'e', 'd', 'f']],
])('no warning is given for %s', async (_, notes) => {
  const { leadership, warnings } = await leader()
  for (const note of notes) await clock.settle(leadership.note(String(note)))
  expect(warnings).toEqual([])
})

test.each([
  ['2 1 3 2 4 3 5', true],
  ['2 1 x 3 2 4 3 5', true],
  ['2 1 3 2 4 3 4', false],
])('three new highest notes, each right after a lower one, are a disorder: %s', (notes, isWarned) => {
  expect(isDisordered(notes.split(' ').reduce(orderAfter, noNotes))).toBe(isWarned)
})
