/** The rules of a clean run. Each one yields a sentence for each of its violations. */
import { type FaultKind, lanesOf } from '../schedule.js'
import { compactedTopics } from '../wallets/workload.js'
import { longestLeaseMs, topics } from '../workload.js'
import { type Entry, entriesOf, groupBy, type LogRecord, neighbours, type RunOptions } from './evidence.js'
import { failoversOf } from './failovers.js'
import { type History, isGuarded, isOwnersToken, isVisible, termOf } from './history.js'
import { unexplainedMoves } from './moves.js'
import { falseNotices, noticeCoverage, uselessNotices } from './notice-rules.js'
import { partitionCoverage, uncompactedState, writesOfOthers } from './partition-rules.js'
import {
  changedMoney,
  earlyTimers,
  overtakenMessages,
  pendingMessages,
  transferCoverage,
  trivialWork,
  wrongDeliveries,
} from './transfer-rules.js'
import { changedAnswers, unservedWallets, walletCoverage, wrongBookings, wrongSums } from './wallet-rules.js'

export interface Violation {
  readonly rule: string
  readonly message: string
}

type Rules = Readonly<Record<string, (history: History) => Iterable<string>>>

const ofStreams: Rules = {
  'no late write': lateWrites,
  'true answers': wrongAnswers,
  'offsets match outputs': wrongOffsets,
  'true watcher': wrongWatches,
}

const ofTerms: Rules = {
  'terms rise': fallingTerms,
  'one owner': secondOwners,
}

const ofPartitions: Rules = {
  "state by its partition's owner": writesOfOthers,
  'state was compacted': uncompactedState,
  'moves complete': unexplainedMoves,
}

const always: Rules = {
  'booked once': wrongBookings,
  'one answer for an id': changedAnswers,
  'state matches ledger': wrongSums,
  recovery: failedRecoveries,
}

const ofTransfers: Rules = {
  'money is constant': changedMoney,
  'received once': wrongDeliveries,
  'received in order': overtakenMessages,
  'no early timer': earlyTimers,
  'nothing pending': pendingMessages,
  'state matches ledger': wrongSums,
  'no crash': crashes,
  'state was compacted': uncompactedState,
  'moves complete': unexplainedMoves,
  'enough work': trivialWork,
}

/** The rule that Porcupine judges, in a process of its own. */
export const linearizable = 'linearizable'

/** A short run may end before each fault has been drawn, so it need not cover them. */
export function rulesFor(options: RunOptions): Rules {
  const { minutes, hasEagerCleaner, hasOnlyWallets, hasTransfers, hasCrashes } = options
  const isByPartition = options.placement === 'partition'
  const ofCalls = {
    ...(!hasOnlyWallets && ofStreams),
    ...((!hasOnlyWallets || isByPartition) && ofTerms),
    ...(isByPartition && ofPartitions),
    ...always,
  }
  return {
    ...(hasTransfers ? ofTransfers : ofCalls),
    ...(hasEagerCleaner && { 'cleaner ran': uncleanedTopics }),
    ...(hasCrashes && { 'true notices': falseNotices, 'notices hand over': uselessNotices }),
    ...(!hasCrashes && lanesOf(options).some((lane) => minutes >= lane.minutes) && { coverage: omissions }),
  }
}

/** The counts that must not be 0. */
export function coverageOf(history: History): Readonly<Record<string, number>> {
  if (history.hasCrashes) return noticeCoverage(history)
  if (history.hasTransfers) return transferCoverage(history)
  return { ...walletCoverage(history), ...(history.placement === 'partition' && partitionCoverage(history)) }
}

export function violationsOf(history: History): readonly Violation[] {
  return Object.entries(rulesFor(history)).flatMap(([rule, find]) =>
    Array.from(find(history), (message) => ({ rule, message })),
  )
}

const place = ({ topic, partition, offset }: LogRecord): string => `${topic}-${partition}@${offset}`

function* lateWrites(history: History): Iterable<string> {
  for (const [stream, writes] of history.writes) {
    for (const [earlier, later] of neighbours(writes)) {
      if (later.term < earlier.term)
        yield `${stream}: ${place(later)} of term ${later.term} lies behind term ${earlier.term}`
    }
    // The order alone misses a late write that comes before the successor's first one.
    for (const write of writes) {
      const end = termOf(history, stream, write.term)?.end
      if (end !== undefined && write.at > end.at)
        yield `${stream}: ${place(write)} was appended after ${place(end)} had ended its term`
    }
  }
}

function* wrongAnswers({ writes, journal, readAt }: History): Iterable<string> {
  const committed = groupBy([...writes.values()].flat(), ({ id }) => id)
  const tried = new Set(entriesOf(journal, 'tried').map(({ id }) => id))
  for (const [id, copies] of committed) {
    if (copies.length > 1) yield `${id} is committed ${copies.length} times: ${copies.map(place).join(', ')}`
    if (!tried.has(id)) yield `${id} is committed, but no journal has it`
  }
  for (const { id, offset, at } of entriesOf(journal, 'acknowledged')) {
    if (at < readAt && committed.get(id)?.[0]?.offset !== offset)
      yield `${id} was acknowledged at offset ${offset}, but is not committed there`
  }
  for (const { id, code } of entriesOf(journal, 'rejected')) {
    if (code !== 'COMMIT_UNKNOWN' && committed.has(id)) yield `${id} was refused with ${code}, but is committed`
  }
}

function* wrongOffsets({ streams, records, writes, commits }: History): Iterable<string> {
  for (const { name, input } of streams) {
    if (input === undefined) continue
    const { group, topic, partition } = input
    const inputs = records
      .filter((one) => one.topic === topic && one.partition === partition && isVisible(one))
      .map(({ offset }) => offset)
    const outputs = writes.get(name) ?? []
    const handled = outputs.flatMap((output) => output.inputs)
    const wrong = handled.findIndex((offset, index) => offset !== inputs[index])
    if (wrong >= 0) yield `${name} handled input ${handled[wrong]} where ${inputs[wrong] ?? 'none'} was next`
    else if (handled.length < inputs.length) yield `${name} never handled input ${inputs[handled.length]}`

    const offsets = (commits.get(`${group} ${topic} ${partition}`) ?? []).map(({ offset }) => offset)
    for (const [earlier, later] of neighbours(offsets)) {
      if (later < earlier) yield `${name} set its offset back from ${earlier} to ${later}`
    }
    // An offset may step over markers and aborted records, so it is known by the last input below it.
    const covered = new Set(offsets.map((offset) => inputs.findLast((one) => one < offset)))
    const ends = new Set(outputs.map((output) => output.inputs.at(-1)))
    for (const last of ends)
      if (!covered.has(last)) yield `${name} committed the output of input ${last} without its offset`
    for (const last of covered) {
      if (last !== undefined && !ends.has(last))
        yield `${name} committed the offset of input ${last} without its output`
    }
  }
}

function* fallingTerms({ terms }: History): Iterable<string> {
  for (const [stream, ofStream] of terms) {
    for (const [earlier, { term, grant }] of neighbours(ofStream)) {
      if (term <= earlier.term) yield `${stream}: ${place(grant)} begins term ${term} after term ${earlier.term}`
    }
  }
}

function* secondOwners(history: History): Iterable<string> {
  const { terms, writes, journal } = history
  const processes = new Map(entriesOf(journal, 'tried').map(({ id, process }) => [id, process]))
  for (const [stream, ofStream] of writes) {
    for (const write of ofStream) {
      const term = termOf(history, stream, write.term)
      if (term === undefined) yield `${stream}: ${place(write)} has term ${write.term}, which nobody was granted`
      else if (!isOwnersToken(history, term, write.token)) {
        yield `${stream}: ${place(write)} lacks the token of its owner ${term.owner}`
      }
    }
    for (const [earlier, later] of neighbours(ofStream)) {
      if (earlier.term === later.term && processes.get(earlier.id) !== processes.get(later.id))
        yield `${stream}: two processes wrote in term ${later.term}`
    }
  }
  for (const term of [...terms.values()].flat()) {
    const { stream, owner, grant, end } = term
    // While the owner's session lasts, nobody else may write the entity's row.
    if (grant.topic === topics.fleet && end?.key === grant.key && !isOwnersToken(history, term, end.token)) {
      yield `${stream}: ${place(end)} took it from ${owner}, whose session had not ended`
    }
  }
}

function* wrongWatches(history: History): Iterable<string> {
  const watched = groupBy(entriesOf(history.journal, 'watched'), ({ stream }) => stream)
  for (const { name } of history.streams) {
    const words = watched.get(name) ?? []
    const owners = words.flatMap(({ owner, term }) => (term === undefined ? [] : [{ owner, term }]))
    for (const { owner, term } of owners) {
      if (termOf(history, name, term)?.owner !== owner) yield `${name}: the watcher made up term ${term} of ${owner}`
    }
    for (const [earlier, later] of neighbours(owners)) {
      if (later.term < earlier.term) yield `${name}: the watcher went back from term ${earlier.term} to ${later.term}`
    }
    const last = words.at(-1)
    const running = history.terms.get(name)?.find(({ end }) => end === undefined)
    const said = last?.term === undefined ? last?.state : `${last.state} in term ${last.term}`
    const truth = running === undefined ? 'vacant' : `held in term ${running.term}`
    if (said !== truth) yield `${name}: the watcher's last word is ${said ?? 'missing'}, but the log says ${truth}`
  }
}

/** The streams with an acknowledged write that was begun after `since`. */
export function servedSince(journal: readonly Entry[], since: number): ReadonlySet<string> {
  const acknowledged = new Set(entriesOf(journal, 'acknowledged').map(({ id }) => id))
  return new Set(
    entriesOf(journal, 'tried').flatMap(({ id, stream, at }) => (at > since && acknowledged.has(id) ? stream : [])),
  )
}

function crashes({ journal }: Pick<History, 'journal'>): Iterable<string> {
  return entriesOf(journal, 'crashed').map(({ message }) => message)
}

function* failedRecoveries({ streams, wallets, journal, records, healedAt, readAt }: History): Iterable<string> {
  yield* crashes({ journal })
  const served = servedSince(journal, healedAt)
  for (const { name } of streams) if (!served.has(name)) yield `${name} was not served after the last fault`
  for (const name of unservedWallets(wallets, journal, healedAt)) yield `${name} was not served after the last fault`
  for (const record of records) {
    // Renewals go on while the logs are read.
    if (record.outcome === 'open' && (isGuarded(record) || record.at < readAt - longestLeaseMs))
      yield `${place(record)} is still open`
  }
  const answered = new Set(
    [...entriesOf(journal, 'acknowledged'), ...entriesOf(journal, 'rejected')].map(({ id }) => id),
  )
  const living = new Set(journal.flatMap(({ process, at }) => (at > healedAt ? process : [])))
  for (const { id, process } of entriesOf(journal, 'tried')) {
    if (living.has(process) && !answered.has(id)) yield `${id} was never answered`
  }
}

function* uncleanedTopics({ journal }: History): Iterable<string> {
  const cleaned = entriesOf(journal, 'cleaned').flatMap(({ topic, removed }) => (removed > 0 ? topic : []))
  for (const topic of compactedTopics) if (!cleaned.includes(topic)) yield `the cleaner removed no record of ${topic}`
}

const endingTerms: readonly FaultKind[] = [
  'kill member',
  'restart member',
  'drain',
  'resign',
  'hand off',
  'depose role',
]

function* omissions(history: History): Iterable<string> {
  const done = entriesOf(history.journal, 'fault').filter(({ failure }) => failure === undefined)
  const due = lanesOf(history).flatMap(({ kinds, minutes }) => (history.minutes >= minutes ? kinds : []))
  for (const kind of due) if (!done.some((fault) => fault.kind === kind)) yield `"${kind}" never happened`
  for (const [name, count] of Object.entries(coverageOf(history))) if (count === 0) yield `there were no ${name}`
  if (history.hasOnlyWallets) return
  // A partition's term must not stand in for that of a stream.
  const failovers = failoversOf(history).filter(({ kind }) => kind !== 'partition')
  for (const kind of endingTerms)
    if (!failovers.some(({ cause }) => cause === kind)) yield `"${kind}" never ended a term`
  for (const kind of new Set(history.streams.map((stream) => stream.kind))) {
    if (!failovers.some((one) => one.kind === kind && one.betweenWritesMs !== undefined))
      yield `no ${kind} wrote in two terms`
  }
  if (entriesOf(history.journal, 'rejected').length === 0) yield 'no write was refused'
  if (!history.records.some((record) => isGuarded(record) && record.outcome === 'aborted')) yield 'no write was aborted'
}
