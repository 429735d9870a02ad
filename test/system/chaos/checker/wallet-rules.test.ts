/** The rules of the wallets for methods, whose bookings name no attempt. */
import { expect, test } from 'vitest'
import { type Answer, walletTopics } from '../wallets/workload.js'
import type { Entry } from './evidence.js'
import { historyOf } from './history.js'
import { partitionRun } from './sample-run.js'
import { answered, called, exchange, served, unknown, wallet } from './sample-wallets.js'
import { walletHistoryOf } from './wallet-history.js'
import { walletCoverage, wrongBookings } from './wallet-rules.js'

const failed: Answer = { result: 'failed', reason: 'TRANSPORT' }
const [done, remembered, thrown] = [served('done', 70, 2), served('done', 70, 2, false), served('thrown', 10, 0)]
const value = JSON.stringify({ id: 'debit', change: -30, balance: 70, version: 2 })
const booking = { topic: walletTopics.ledger, key: wallet, value }
const noEffect = 'debit is booked, but each attempt was said to have no effect'
const refused = 'debit was refused, but is booked'

test.each<[string, Answer[], number, string[]]>([
  ['a result', [failed, done, remembered], 1, []],
  ['a doubt', [unknown, failed], 1, []],
  ['a throw beside an attempt that was held up', [unknown, thrown], 1, []],
  ['a retry that ran again', [done], 2, ['debit is booked 2 times']],
  ['a lost call', [done], 0, ['debit was acknowledged, but is not booked']],
  ['a failure that took effect', [failed], 1, [noEffect]],
  ['a result that only a failure can have left', [failed, remembered], 1, [noEffect]],
  ['a late duplicate of a call that threw', [thrown], 1, [noEffect, refused]],
  ['a throw after the booking', [unknown, served('thrown', 10, 3)], 1, [refused]],
])('the ledger judges %s', (_, answers, copies, violations) => {
  const journal = answers.flatMap((answer, attempt) => exchange('debit', 'debit', 30, answer, attempt))
  expect([...wrongBookings(walletHistoryOf({ journal, consumed: Array(copies).fill(booking) }))]).toEqual(violations)
})

test('coverage counts calls without an id, and takes no remembered result for a move', () => {
  const plain = (id: string, at: number): Entry[] => [
    Object.assign(called(id, 'credit', 1), { isPlain: true, at: 0 }),
    { ...answered(id, served('done', 71, 3, true, 'b')), at },
  ]
  const journal: Entry[] = [
    { event: 'fault', process: 'run', kind: 'deploy', beganAt: 0, at: 1e9 },
    ...exchange('debit', 'debit', 30, done),
    ...exchange('debit', 'debit', 30, remembered, 1),
    ...plain('quick', 1),
    ...plain('slow', partitionRun.leaseMs + 1),
    ...exchange('debit', 'debit', 30, remembered, 2),
  ]
  expect(walletCoverage(historyOf({ ...partitionRun, hasCalls: true, journal }))).toMatchObject({
    'results that another owner remembered': 1,
    'acknowledged calls without an id': 2,
    'acknowledged calls without an id that outlasted a lease': 1,
    'wallets moved by "deploy"': 1,
  })
})
