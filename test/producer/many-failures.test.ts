/** A burst that the backlog refuses fails very many writes at once. Forgetting them must not block the event loop. */
import { expect, test } from 'vitest'
import { answer, begin, fail, isRefused, newLedger, settle, store } from '../../src/producer/checkpoint-rule.js'
import { newWrite } from '../../src/producer/checkpoints.js'
import { maxPrints, seeksPrints, theNote } from '../../src/producer/debts.js'

function cpuOf(work: () => void): number {
  const before = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(before)
  return user + system
}

function openLedger() {
  const ledger = newLedger()
  const call = (isTransact = false) => {
    const write = newWrite(isTransact)
    begin(ledger, write)
    return write
  }
  return { ledger, call }
}

const error = new Error('The backlog is full')
const owing = (print: number, owes: 'records' | 'nothing' = 'records') =>
  ({ error, owes, prints: () => [print], batches: [] }) as const
const aNote = [{ name: theNote, value: '1' }]

test('to settle failed writes costs about as much as to fail them', () => {
  const { ledger, call } = openLedger()
  const writes = Array.from({ length: 300_000 }, () => call())
  const failing = cpuOf(() => {
    for (const write of writes) fail(ledger, write, owing(write.serial))
  })
  const settling = cpuOf(() => {
    for (const write of writes) settle(ledger, write)
  })
  expect(settling).toBeLessThan(10 * failing)
})

test('a failure that has settled beside a transact is forgotten with it, so a later lost write refuses no earlier one', () => {
  const { ledger, call } = openLedger()
  const [slow, quick, transact] = [call(), call(), call(true)]
  for (const write of [slow, quick]) fail(ledger, write, owing(0, 'nothing'))
  for (const write of [quick, transact, slow]) settle(ledger, write)
  const [earlier, failed, noted] = [call(), call(), call()]
  store(ledger, noted, aNote)
  fail(ledger, failed, owing(0))
  expect([isRefused(ledger, earlier), isRefused(ledger, noted)]).toEqual([false, true])
})

function afterFailures(count: number) {
  const { ledger, call } = openLedger()
  for (let print = 0; print < count; print++) {
    const write = call()
    fail(ledger, write, owing(print))
    settle(ledger, write)
  }
  const isNoteRefused = (): boolean => {
    const write = call()
    store(ledger, write, aNote)
    answer(ledger, write, [], 0)
    return isRefused(ledger, write)
  }
  return { ledger, isNoteRefused, send: (print: number) => answer(ledger, call(), [print], 1_024) }
}

test.each([
  [maxPrints, false],
  [maxPrints + 1, true],
])('%i failed writes are one debt, and after all are sent again a note is refused: %s', (count, isNoteRefused) => {
  const writer = afterFailures(count)
  expect([writer.ledger.debts.open.length, seeksPrints(writer.ledger.debts)]).toEqual([1, !isNoteRefused])
  for (let print = 0; print < count; print++) writer.send(print)
  expect(writer.isNoteRefused()).toBe(isNoteRefused)
})

test('a leader that drops a write compares 64 MiB of later ones at most, and a note still does not pass it', () => {
  const { ledger, send, isNoteRefused } = afterFailures(1)
  let sends = 0
  while (seeksPrints(ledger.debts) && sends < 1e6) send(++sends)
  expect([sends, isNoteRefused()]).toEqual([65_537, true])
})
