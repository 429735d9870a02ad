/** The counts and the verdict of a run, as text. */
import { summarise } from '../../../../tools/bench/statistics.js'
import { entriesOf, groupBy } from './evidence.js'
import { failoversOf } from './failovers.js'
import { type History, isGuarded } from './history.js'
import { unfinishedMoves } from './moves.js'
import { missedStates } from './partition-rules.js'
import { coverageOf, linearizable, rulesFor, type Violation } from './rules.js'

const shownPerRule = 10

export function reportOf(history: History, violations: readonly Violation[]): string {
  const { minutes, seed, leaseMs, transactionVersion, journal, records, streams, writes, hasTransfers } = history
  const faults = entriesOf(journal, 'fault')
  const committed = streams.flatMap(({ name, kind }) =>
    (writes.get(name) ?? []).map(({ inputs }) => ({ kind, inputs })),
  )
  const failovers = failoversOf(history)
  const timed = groupBy(
    failovers.filter(({ cause }) => cause !== 'none'),
    ({ cause, kind }) => `${cause}, ${kind}`,
  )
  const ofStreams = [
    `writes tried: ${entriesOf(journal, 'tried').length}`,
    `writes acknowledged: ${entriesOf(journal, 'acknowledged').length}`,
    tally(
      'writes rejected',
      entriesOf(journal, 'rejected').map(({ code }) => code),
    ),
    tally(
      'writes committed',
      committed.map(({ kind }) => kind),
    ),
    tally(
      'guarded records',
      records.filter(isGuarded).map(({ outcome }) => outcome),
    ),
    tally(
      'inputs handled',
      committed.flatMap(({ kind, inputs }) => inputs.map(() => kind)),
    ),
    `reports of the watcher: ${entriesOf(journal, 'watched').length}`,
  ]
  const ofCalls = [
    tally(
      'attempts on wallets',
      entriesOf(journal, 'answered').map((one) => ('reason' in one ? `${one.result} by ${one.reason}` : one.result)),
    ),
    `bookings that Java's consumer read: ${[...history.bookings.values()].flat().length}`,
  ]
  return [
    `${minutes} min, seed ${seed}, lease ${leaseMs} ms, transaction.version ${transactionVersion}${history.hasEagerCleaner ? ', eager cleaner' : ''}, placement ${history.placement}${history.hasOnlyWallets ? ', wallets only' : ''}${hasTransfers ? ', transfers' : ''}${history.hasCalls ? ', calls' : ''}${history.hasCrashes ? ', crashes' : ''}`,
    tally(
      'faults',
      faults.flatMap(({ kind, failure }) => (failure === undefined ? kind : [])),
    ),
    tally(
      'faults that could not be made',
      faults.flatMap(({ kind, failure }) => (failure === undefined ? [] : kind)),
    ),
    ...unfinishedMoves(history).map(({ failure, causes }) => `  ${failure}; beside: ${causes.join(', ') || 'nothing'}`),
    ...(history.hasOnlyWallets ? [] : ofStreams),
    tally(
      'changes of term',
      failovers.map(({ kind }) => kind),
    ),
    ...entriesOf(journal, 'cleaned').map(({ topic, removed }) => `records cleaned from ${topic}: ${removed}`),
    '',
    ...(hasTransfers ? [] : ofCalls),
    ...Object.entries(coverageOf(history)).map(([name, count]) => `${name}: ${count}`),
    ...(history.placement === 'partition' && !hasTransfers
      ? [`commits whose state record was removed before Java's consumer read it: ${missedStates(history)}`]
      : []),
    '',
    row('ms from a fault to the next term', ['count', 'min', 'median', 'p99', 'max']),
    ...Array.from(timed, ([name, group]) => {
      const times = group.flatMap(({ afterFaultMs }) => afterFaultMs ?? [])
      const { runs, min, median, p99, max } = summarise(times)
      return row(name, [runs, min, median, p99 ?? '-', max])
    }).sort(),
    '',
    ...[...(hasTransfers ? [] : [linearizable]), ...Object.keys(rulesFor(history))].flatMap((name) => {
      const found = violations.filter(({ rule }) => rule === name).map(({ message }) => `  ${message}`)
      return [`${name}: ${found.length === 0 ? 'holds' : `FAILED (${found.length})`}`, ...found.slice(0, shownPerRule)]
    }),
  ].join('\n')
}

export function failoverTable(history: History): string {
  const columns = ['stream', 'kind', 'term', 'cause', 'afterFaultMs', 'betweenWritesMs'] as const
  const rows = failoversOf(history).map((failover) => columns.map((column) => failover[column]))
  return [columns, ...rows].map((cells) => `${cells.join('\t')}\n`).join('')
}

function tally(title: string, names: readonly string[]): string {
  const counts = Array.from(groupBy(names, String), ([name, { length }]) => `${name} ${length}`).sort()
  return `${title}: ${names.length}${names.length === 0 ? '' : ` (${counts.join(', ')})`}`
}

function row(name: string, cells: readonly (string | number)[]): string {
  return name.padEnd(36) + cells.map((cell) => String(cell).padStart(8)).join('')
}
