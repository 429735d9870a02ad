/** The rules of wallets that are owned by partition. Each one yields a sentence for each of its violations. */
import { cacheBytes, partitionProfiles, partitionShards, type Wallet, walletTopics } from '../wallets/workload.js'
import { entriesOf, type Followed, groupBy, neighbours } from './evidence.js'
import { type History, isOwnersToken, termOf } from './history.js'
import { isServed } from './wallet-history.js'

/** A member writes these once, outside any term. */
const layoutKeys: readonly string[] = ['/partitions', '/placement']
/** Each partition has a watermark and canaries, which stay true whoever writes them and however late. */
const ownerlessKey = /^\/(received$|canary\/)/
/** Longer than the `idleMs` of every pod. */
const surelyIdleMs = 2 * Math.max(...partitionProfiles.map(({ idleMs }) => idleMs))
const forcedEnd = /^The handover of the partition '.*' timed out/

const place = ({ topic, partition, offset }: Followed): string => `${topic}-${partition}@${offset}`
const walletOf = ({ key }: Followed): string => key.replace(/^\/ids\/\d+\//, '')

function stateRecordsOf({ followed }: History): readonly Followed[] {
  return followed.filter(
    ({ topic, key }) => topic === walletTopics.state && !ownerlessKey.test(key) && !layoutKeys.includes(key),
  )
}

/**
 * Judges states, id records and tombstones. It judges the ledger too, because a booking is committed with its state, and
 * stays if the cleaner was faster than Java's consumer.
 */
export function* writesOfOthers(history: History): Iterable<string> {
  const states = stateRecordsOf(history)
  const homes = new Map(states.map((record) => [walletOf(record), record.partition]))
  for (const wallet of history.bookings.keys())
    if (!homes.has(wallet)) yield `Java's consumer followed no state of ${wallet}`
  for (const record of [...states, ...history.followed.filter(({ topic }) => topic === walletTopics.ledger)]) {
    const home = homes.get(walletOf(record))
    if (home === undefined) continue
    const shard = partitionShards[home] ?? ''
    const term = record.term === '' ? undefined : termOf(history, shard, Number(record.term))
    const name = `${shard}: ${place(record)}`
    if (record.topic === walletTopics.state && record.partition !== home)
      yield `${name} lies in another partition than its wallet`
    else if (term === undefined) yield `${name} has term ${record.term || 'none'}, which nobody was granted`
    else if (!isOwnersToken(history, term, record.token)) yield `${name} lacks the token of its owner ${term.owner}`
    else if (record.at < term.grant.at) yield `${name} was appended before its term ${term.term} began`
    else if (term.end !== undefined && record.at > term.end.at)
      yield `${name} was appended after its term ${term.term} had ended`
  }
  for (const records of groupBy(states, ({ partition }) => String(partition)).values()) {
    for (const [earlier, later] of neighbours(records)) {
      if (Number(later.term) < Number(earlier.term))
        yield `${place(later)} of term ${later.term} lies behind term ${earlier.term}`
    }
  }
}

export function* uncompactedState({ journal, healedAt }: History): Iterable<string> {
  if (!entriesOf(journal, 'sampled').some(({ removed, at }) => removed > 0 && at <= healedAt))
    yield `the cleaner removed no record of ${walletTopics.state} before the last fault had ended`
}

/** What a run by partition has to meet besides `walletCoverage`. */
export function partitionCoverage(history: History): Readonly<Record<string, number>> {
  const states = stateRecordsOf(history)
  const idle = idleAnswersOf(history)
  const written = groupBy(states, ({ partition, term }) => `${partition} ${term}`)
  const partitions = new Set(states.map(({ partition }) => partition))
  const forced = entriesOf(history.journal, 'logged').filter(({ message }) => forcedEnd.test(message))
  return {
    "state records that Java's consumer followed": states.length,
    'changes of term between state records': written.size - partitions.size,
    // Only a `finish` holds a partition until it ends by force, and a definition has none.
    ...(history.hasCalls
      ? { 'methods that went on after they were given up': entriesOf(history.journal, 'outlived').length }
      : { 'partitions that ended by force': forced.length }),
    ...Object.fromEntries(
      Object.keys(cacheBytes).map((cache) => [
        `answers of idle wallets with ${cache} cache`,
        idle.filter((one) => one === cache).length,
      ]),
    ),
  }
}

/** The number of commits of bookings whose state record the cleaner removed before Java's consumer had read it. */
export function missedStates(history: History): number {
  const versionOf = ({ value }: Followed): number => (JSON.parse(value) as Wallet).version
  const states = stateRecordsOf(history).filter(({ key }) => !key.startsWith('/'))
  const seen = new Set(states.map((record) => `${record.key} ${versionOf(record)}`))
  // The updates of a wallet that share a commit share a batch of the ledger, and only their last state is written.
  const commits = groupBy(
    history.followed.filter(({ topic }) => topic === walletTopics.ledger),
    ({ key, at }) => `${key} ${at}`,
  )
  return [...commits.values()].filter((bookings) => !bookings.some((one) => seen.has(`${one.key} ${versionOf(one)}`)))
    .length
}

/** The owner's cache for each served attempt whose wallet nobody had called for a while. */
function idleAnswersOf({ journal }: History): readonly (string | undefined)[] {
  const usedAt = new Map<string, number>()
  const toIdle = new Set<string>()
  return journal.flatMap((entry) => {
    if (entry.event !== 'called' && entry.event !== 'answered') return []
    const attempt = `${entry.id} ${entry.attempt}`
    const wasIdle = entry.at - (usedAt.get(entry.wallet) ?? entry.at) > surelyIdleMs
    usedAt.set(entry.wallet, entry.at)
    if (entry.event === 'answered') return isServed(entry) && toIdle.has(attempt) ? [entry.cache] : []
    if (wasIdle) toIdle.add(attempt)
    return []
  })
}
