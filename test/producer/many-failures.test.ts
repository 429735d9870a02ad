/** A burst that the backlog refuses fails very many writes at once. Forgetting them must not block the event loop. */
import { expect, test } from 'vitest'
import { begin, fail, isRefused, newLedger, settle, store, theNote } from '../../src/producer/checkpoint-rule.js'
import { newWrite } from '../../src/producer/checkpoints.js'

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

test('to settle failed writes costs about as much as to fail them', () => {
  const { ledger, call } = openLedger()
  const writes = Array.from({ length: 300_000 }, () => call())
  const failing = cpuOf(() => {
    for (const write of writes) fail(ledger, write, error, false)
  })
  const settling = cpuOf(() => {
    for (const write of writes) settle(ledger, write)
  })
  expect(settling).toBeLessThan(10 * failing)
})

test('a failure that has settled beside a transact is forgotten with it, so a later lost write refuses no earlier one', () => {
  const { ledger, call } = openLedger()
  const [slow, quick, transact] = [call(), call(), call(true)]
  for (const write of [slow, quick]) fail(ledger, write, error, false)
  for (const write of [quick, transact, slow]) settle(ledger, write)
  const [earlier, failed, noted] = [call(), call(), call()]
  store(ledger, noted, [theNote])
  fail(ledger, failed, error, false)
  expect([isRefused(ledger, earlier), isRefused(ledger, noted)]).toEqual([false, true])
})
