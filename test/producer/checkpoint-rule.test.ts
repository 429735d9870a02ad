/**
 * The rule alone, under random orders of calls, failures, reports and commits. As in the lane, only the oldest open
 * write can commit, but any can fail. The judge compares the times of those events, and shares no code with the rule.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import * as rule from '../../src/producer/checkpoint-rule.js'
import { newWrite, type Write } from '../../src/producer/checkpoints.js'

interface Told {
  readonly write: Write
  readonly calledAt: number
  readonly names: string[]
  outcome?: 'committed' | 'failed' | 'skipped' | 'refused'
  reportedAt?: number
}

const names = fc.constantFrom<string[]>([], [], [rule.theNote], ['t 0 g'], ['t 1 g'])
const step = fc.record({
  kind: fc.constantFrom('send', 'send', 'transact', 'store', 'fail', 'fail', 'skip', 'report', 'report', 'commit'),
  names,
  choice: fc.nat(7),
})
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never

function run(steps: readonly Step[]): { readonly all: Told[]; readonly ledger: rule.Ledger } {
  const ledger = rule.newLedger()
  const all: Told[] = []
  const store = (one: Told, stored: string[]): void => {
    one.names.push(...stored)
    if (stored.length > 0) rule.store(ledger, one.write, stored)
  }
  for (const [time, { kind, names, choice }] of steps.entries()) {
    const open = all.filter(({ outcome }) => outcome === undefined)
    const [oldest] = open
    if (kind === 'send' || kind === 'transact') {
      const one: Told = { write: newWrite(kind === 'transact'), calledAt: time, names: [] }
      all.push(one)
      rule.begin(ledger, one.write)
      if (kind === 'send') store(one, names)
    } else if (kind === 'report') {
      const unreported = all.filter(({ outcome, reportedAt }) => outcome && outcome !== 'committed' && !reportedAt)
      const one = unreported[choice % unreported.length]
      if (one === undefined) continue
      one.reportedAt = time
      rule.settle(ledger, one.write)
    } else if (kind === 'fail' || kind === 'skip') {
      const one = open[choice % open.length]
      if (one === undefined || rule.isRefused(ledger, one.write)) continue
      one.outcome = kind === 'skip' ? 'skipped' : 'failed'
      rule.fail(ledger, one.write, new Error(), kind === 'skip')
    } else if (oldest !== undefined) {
      if (oldest.write.isTransact) store(oldest, names)
      if (kind === 'store') continue
      oldest.outcome = rule.isRefused(ledger, oldest.write) ? 'refused' : 'committed'
      if (oldest.outcome === 'committed') rule.settle(ledger, oldest.write)
    }
  }
  return { all, ledger }
}

/** Only offsets of other partitions leave a `send` with offsets to the next run. */
function covers(checkpoint: Told, failed: Told): boolean {
  const isCoveredByAll = failed.write.isTransact || !failed.names[0]?.includes(' ')
  return checkpoint.names.some((name) => isCoveredByAll || name === rule.theNote || failed.names.includes(name))
}

test('no checkpoint commits past a failure that was not reported before its call', () => {
  let stops = 0
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 30 }), (steps) => {
    const { all, ledger } = run(steps)
    if (ledger.state.kind === 'stopped') stops += 1
    return all.every(
      (failed, index) =>
        failed.outcome !== 'failed' ||
        all
          .slice(index + 1)
          .filter((later) => later.outcome === 'committed' && covers(later, failed))
          .every(({ calledAt }) => calledAt > (failed.reportedAt ?? Number.POSITIVE_INFINITY)),
    )
  })
  fc.assert(property, { numRuns: 20_000 })
  expect(stops).toBeGreaterThan(2_000)
})

test('a caller that awaits each write is never stopped, and leaves nothing behind', () => {
  const awaited = fc.tuple(fc.constantFrom('send', 'transact'), names, fc.constantFrom('commit', 'fail', 'skip'))
  fc.assert(
    fc.property(fc.array(awaited), (calls) => {
      const kinds = calls.flatMap(([call, names, end]) =>
        ([call, 'store', end, 'report'] as const).map((kind) => ({ kind, names, choice: 0 })),
      )
      const { state, failures, transacts } = run(kinds).ledger
      expect([state.kind, failures.size, transacts.size]).toEqual(['open', 0, 0])
    }),
  )
})
