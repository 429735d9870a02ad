/** Makes the wallets' topics, and records what is written to the state topic and what compaction removes from it. */
import { type RawRecord, readCommittedLog } from '../../../support/raw-log.js'
import { makeTopics } from '../../../support/topics.js'
import type { Sample } from '../checker/evidence.js'
import { walletTopics } from './workload.js'

const ledgerPartitions = 3

export function makeWalletTopics(bootstrap: readonly string[], segmentMs: number, partitions = 3): Promise<void> {
  const settings = {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'compression.type': 'uncompressed',
    'segment.ms': String(segmentMs),
    'min.cleanable.dirty.ratio': '0',
    // Tombstones and markers go while a pod is frozen.
    'delete.retention.ms': '20000',
  }
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }))
  return makeTopics(bootstrap, [
    { topic: walletTopics.state, numPartitions: partitions, configEntries },
    { topic: walletTopics.ledger, numPartitions: ledgerPartitions },
  ])
}

/** Each call reads the raw log, and compares its committed records with those of the last call. */
export function stateSampler(bootstrap: readonly string[]): () => Promise<Sample> {
  const placeOf = ({ partition, offset }: RawRecord): string => `${partition}@${offset}`
  let known = new Set<string>()
  return async () => {
    const log = await readCommittedLog(bootstrap, walletTopics.state)
    const places = new Set(log.map(placeOf))
    const committed = log.filter(({ outcome }) => outcome === 'committed')
    const ofIds = committed.filter((one) => !known.has(placeOf(one)) && String(one.key).startsWith('/ids/'))
    // A new leader may show a shorter log for a moment. Only a hole below a later record is the cleaner's work.
    const ends = new Map(log.map(({ partition, offset }) => [partition, Number(offset)]))
    const removed = [...known].filter((place) => {
      const [partition = 0, offset = 0] = place.split('@').map(Number)
      return !places.has(place) && offset < (ends.get(partition) ?? 0)
    })
    known = new Set(committed.map(placeOf))
    const idTombstones = ofIds.filter(({ value }) => value === null).length
    return { removed: removed.length, idRecords: ofIds.length - idTombstones, idTombstones }
  }
}
