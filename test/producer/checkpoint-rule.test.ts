/**
 * The rule alone, under random orders of calls, failures, reports and commits. As in the lane, only the oldest open
 * write can commit, but any can fail. The judge compares the times of those events, and shares no code with the rule.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { theNote } from '../../src/producer/answers.js'
import * as rule from '../../src/producer/checkpoint-rule.js'
import { newWrite, type Write } from '../../src/producer/checkpoints.js'

interface Told {
  readonly write: Write
  readonly calledAt: number
  readonly names: string[]
  /** The write whose message it sends again. Otherwise it has a message of its own. */
  readonly repeats: Told | undefined
  /** Whether its message is a lone bad record, which needs no answer. */
  readonly isBad: boolean
  outcome?: 'committed' | 'failed' | 'skipped' | 'refused'
  reportedAt?: number
}

const names = fc.constantFrom<string[]>([], [], [theNote], ['t 0 g'], ['t 1 g'])
const step = fc.record({
  kind: fc.constantFrom('send', 'send', 'transact', 'store', 'fail', 'fail', 'skip', 'report', 'report', 'commit'),
  names,
  choice: fc.nat(7),
  message: fc.constantFrom('new', 'bad', 'again'),
})
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never

const checksumOf = ({ repeats, calledAt }: Told): number => (repeats === undefined ? calledAt : checksumOf(repeats))
const needsAnswer = ({ outcome, isBad }: Told): boolean => outcome === 'failed' && !isBad

function run(steps: readonly Step[]): { readonly all: Told[]; readonly memory: rule.Memory } {
  const memory = rule.newMemory()
  const all: Told[] = []
  const store = (one: Told, stored: string[]): void => {
    one.names.push(...stored)
    if (stored.length > 0)
      rule.store(
        memory,
        one.write,
        stored.map((name) => ({ name, value: BigInt(one.calledAt) })),
      )
  }
  const answer = (one: Told): void => rule.answer(memory, one.write, [checksumOf(one)], 0)
  for (const [time, { kind, names, choice, message }] of steps.entries()) {
    const open = all.filter(({ outcome }) => outcome === undefined)
    const [oldest] = open
    if (kind === 'send' || kind === 'transact') {
      const unanswered = all.filter(
        (one) => needsAnswer(one) && one.reportedAt && !all.some(({ repeats }) => repeats === one),
      )
      const repeats = message === 'again' ? unanswered[choice % unanswered.length] : undefined
      const one: Told = {
        write: newWrite(kind === 'transact'),
        calledAt: time,
        names: [],
        repeats,
        isBad: message === 'bad',
      }
      all.push(one)
      rule.begin(memory, one.write)
      if (kind === 'transact') continue
      store(one, names)
      answer(one)
    } else if (kind === 'report') {
      const unreported = all.filter(({ outcome, reportedAt }) => outcome && outcome !== 'committed' && !reportedAt)
      const one = unreported[choice % unreported.length]
      if (one === undefined) continue
      one.reportedAt = time
      rule.settle(memory, one.write)
    } else if (kind === 'fail' || kind === 'skip') {
      const one = open[choice % open.length]
      if (one === undefined || rule.isRefused(memory, one.write)) continue
      one.outcome = kind === 'skip' ? 'skipped' : 'failed'
      if (one.write.isTransact) answer(one)
      const failure = { error: new Error(), checksums: () => [checksumOf(one)], batches: [] }
      rule.fail(
        memory,
        one.write,
        kind === 'skip' ? 'skipped' : { ...failure, atRisk: one.isBad ? 'batch' : 'records' },
      )
    } else if (oldest !== undefined) {
      if (oldest.write.isTransact) store(oldest, names)
      if (kind === 'store') continue
      if (oldest.write.isTransact) answer(oldest)
      oldest.outcome = rule.isRefused(memory, oldest.write) ? 'refused' : 'committed'
      if (oldest.outcome === 'committed') rule.settle(memory, oldest.write)
    }
  }
  return { all, memory }
}

/** Only offsets of other partitions leave a `send` with offsets to the next run. */
function covers(checkpoint: Told, failed: Told): boolean {
  const isCoveredByAll = failed.write.isTransact || !failed.names[0]?.includes(' ')
  return checkpoint.names.some((name) => isCoveredByAll || name === theNote || failed.names.includes(name))
}

test('no checkpoint commits past a failure, unless it was reported before, and the message is sent again', () => {
  const seen = { unawaited: 0, unanswered: 0, answered: 0 }
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 30 }), (steps) => {
    const { all, memory } = run(steps)
    if (memory.state.kind === 'stopped') seen[memory.state.why === 'unawaited' ? 'unawaited' : 'unanswered'] += 1
    const mayPass = (later: Told, failed: Told): boolean => {
      if (later.calledAt < (failed.reportedAt ?? Number.POSITIVE_INFINITY)) return false
      if (failed.isBad) return true
      seen.answered += 1
      const copies = all.filter((one) => checksumOf(one) === checksumOf(failed) && one.calledAt <= later.calledAt)
      const last = copies.at(-1) ?? failed
      return last.outcome === 'committed' || last.outcome === 'skipped' || (last !== failed && !covers(later, last))
    }
    return all.every(
      (failed, index) =>
        failed.outcome !== 'failed' ||
        all
          .slice(index + 1)
          .every((later) => later.outcome !== 'committed' || !covers(later, failed) || mayPass(later, failed)),
    )
  })
  fc.assert(property, { numRuns: 40_000 })
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(100)
}, 120_000)

test('a caller that awaits each write, and sends a failed one again, is never stopped and leaves nothing behind', () => {
  const ends = fc.constantFrom('commit', 'fail', 'skip')
  const awaited = fc.tuple(fc.constantFrom('send', 'transact'), names, fc.array(ends, { maxLength: 3 }))
  fc.assert(
    fc.property(fc.array(awaited), (calls) => {
      const steps = calls.flatMap(([call, names, ends]) =>
        [...ends, 'commit' as const].flatMap((end) =>
          ([call, 'store', end, 'report'] as const).map((kind) => ({
            kind,
            names,
            choice: 0,
            message: 'again' as const,
          })),
        ),
      )
      const { state, failures, transacts, unanswered } = run(steps).memory
      expect([state.kind, failures.size, transacts.size, unanswered.writes]).toEqual(['open', 0, 0, []])
    }),
  )
})
