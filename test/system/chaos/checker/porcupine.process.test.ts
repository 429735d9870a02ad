import { expect, test } from 'vitest'
import { findProgram } from '../../../../tools/brokers/requirements.js'
import { describeUnless } from '../../../support/describe-unless.js'
import type { Consumed, Entry } from './evidence.js'
import { porcupineViolations } from './porcupine.js'
import { answered, booking, called, exchange, served, unknown, walletJournal, walletRecords } from './sample-wallets.js'
import { operationsOf, walletHistoryOf } from './wallet-history.js'

async function judged(
  journal: readonly Entry[],
  consumed: readonly Consumed[] = [],
  timeoutMs?: number,
): Promise<string[]> {
  const violations = await porcupineViolations(operationsOf(walletHistoryOf({ journal, consumed })), timeoutMs)
  return violations.map(({ message }) => message)
}

const debit = exchange('debit', 'debit', 30, served('done', 70, 1))
const oldRead = exchange('read', 'read', 0, served('done', 100, 0))
const newRead = exchange('new read', 'read', 0, served('done', 70, 1))
const inDoubt = exchange('debit', 'debit', 30, unknown)

describeUnless(findProgram('go') === undefined ? 'no go on the PATH' : undefined, 'Porcupine', () => {
  test('accepts the sample run, and an old state from a read that overlaps a debit', async () => {
    expect(await judged(walletJournal, walletRecords)).toEqual([])
    expect(await judged([called('read', 'read', 0), ...debit, answered('read', served('done', 100, 0))])).toEqual([])
  })

  test.each<[string, Entry[], Consumed[]?]>([
    ['a lost update', [called('other', 'debit', 10), ...debit, answered('other', served('done', 90, 1))]],
    ['a stale read', [...debit, ...oldRead]],
    [
      'a stale read after a change in doubt was seen',
      [...inDoubt, ...newRead, ...oldRead],
      [booking('debit', -30, 70, 1)],
    ],
    ['a read of a change that was never committed', [...inDoubt, ...newRead]],
    ['a debit that ran twice', [...inDoubt, ...exchange('debit', 'debit', 30, served('done', 40, 2), 1)]],
    ['a refusal although there was money', exchange('debit', 'debit', 30, served('thrown', 100, 0))],
    ['an overdraft', exchange('debit', 'debit', 130, served('done', -30, 1))],
  ])('rejects %s', async (_, journal, consumed) => {
    expect(await judged(journal, consumed)).toEqual([expect.stringContaining('Porcupine says Illegal')])
  })

  test('fails a history whose search does not end in time', async () => {
    // The search tries each subset of 64 overlapping reads before it can reject the last one.
    const ids = Array.from({ length: 64 }, (_, index) => `read ${index}`)
    const reads = [...ids.map((id) => called(id, 'read', 0)), ...ids.map((id) => answered(id, served('done', 100, 0)))]
    expect(await judged([...reads, ...newRead], [], 50)).toEqual([expect.stringContaining('Porcupine says Unknown')])
  })
})
