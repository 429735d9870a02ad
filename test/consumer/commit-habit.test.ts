/** The rule that recognises a handler which commits after each message. */
import { expect, test } from 'vitest'
import * as habits from '../../src/consumer/commit-habit.js'

/** `2` is a batch of two messages. Each `e` is an empty repeat, each `r` one with records, and `!` ends the loop. */
function habitAfter(batches: string): habits.CommitHabit {
  let habit = habits.unknownHabit
  for (const batch of batches.split(' ')) {
    const messages = Number.parseInt(batch, 10)
    const repeats = batch.replace(/[\d!]/g, '')
    habit = habits.habitAfterBatch(habit, messages)
    for (let count = 1; count <= repeats.length; count++)
      habit = habits.habitAfterRepeat(habit, messages, count, repeats.slice(0, count).includes('r'))
    if (!batch.endsWith('!')) habit = habits.habitAfterHandling(habit, messages)
  }
  return habit
}

test.each([
  ['1 1 1 1', 2, Infinity],
  ['1 2', Infinity, Infinity],
  ['1 2! 2!', 2, Infinity],
  ['1 2! 2! 2!', Infinity, Infinity],
  ['1 2r', 1, 1],
  ['1 2e', 3, Infinity],
  ['1 2e 3e', Infinity, Infinity],
  ['1 2e 3e!', 3, Infinity],
  ['1 2e 3ee!', 1, 1],
  ['1 2 3ee', Infinity, Infinity],
  ['10eee', Infinity, Infinity],
  ['1 2r 1 1', 1, 1],
  ['1 2 32r', 1, 1],
  ['1 2 32ee', Infinity, Infinity],
  ['1e 2e', Infinity, Infinity],
  ['1e 2eee 1e', 1, 1],
  ['1 2 1e', Infinity, Infinity],
  ['3ee 1ee', Infinity, Infinity],
  ['4eee 1e', 1, 1],
])('after %s, a fitted batch has at most %d messages, and any other %d', (batches, fitted, other) => {
  const habit = habitAfter(batches)
  expect([habits.limitOf(habit, true), habits.limitOf(habit, false)]).toEqual([fitted, other])
})
