/** The inbox finds each record of attempts that has outlasted its message, in whatever order the records come. */
import { expect, test } from 'vitest'
import { settledRecord } from '../../../src/cli/vectors/library/logs.js'
import { Inbox } from '../../../src/fleet/durable/store/inbox.js'
import { NewestOffsets } from '../../../src/fleet/durable/store/newest-offsets.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'

const steps = ['write', 'delete', 'write attempts', 'delete attempts', 'look'] as const
type Step = (typeof steps)[number]

const fleet = parseFleetName('accounts')
const [messageKey, attemptsKey] = [Buffer.from('/m/0/id/x'), Buffer.from('/a/0/id/x')]

function ordersOf(length: number): readonly (readonly Step[])[] {
  return length === 0 ? [[]] : ordersOf(length - 1).flatMap((order) => steps.map((step) => [...order, step]))
}

/** Whether each look finds the message exactly if it is gone, and no look has found it since it went. */
function isRightFor(order: readonly Step[]): boolean {
  const offsets = new NewestOffsets(1)
  const sources = { offsets: () => offsets, openBatches: () => [], settled: async () => {}, isReplaced: () => false }
  const inbox = new Inbox({ fleet, partition: 0, partitionCount: 1, changed() {}, misplaced() {}, ...sources })
  let isNews = false
  for (const [offset, step] of order.entries()) {
    if (step === 'look') {
      const isGone = isNews && offsets.get(messageKey) === undefined && offsets.get(attemptsKey) !== undefined
      if (inbox.attempted.takeGone()?.id !== (isGone ? 'id' : undefined)) return false
      isNews = false
      continue
    }
    const key = step.endsWith('attempts') ? attemptsKey : messageKey
    const record = settledRecord(offset, key, step.startsWith('write') ? key : null, 0n)
    const replaced = offsets.take(key, offset, record.value === null)
    if (key === attemptsKey) inbox.takeAttempts(key, record)
    else inbox.take(key, record, replaced)
    isNews ||= step === 'write attempts' || (step === 'delete' && replaced !== undefined)
  }
  return true
}

test('a record of attempts without its message is found, after any five steps', () => {
  expect(ordersOf(5).find((order) => !isRightFor([...order, 'look']))).toBeUndefined()
})
