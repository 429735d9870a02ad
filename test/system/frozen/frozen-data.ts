/** Where the frozen data lies, which release has stored what, and the broker that keeps all of it. */
import { existsSync, readFileSync } from 'node:fs'
import { defaultKafkaVersion } from '../../../tools/brokers/artifacts.js'
import type { KafkaClusterOptions } from '../../../tools/brokers/cluster.js'
import { projectPath } from '../../support/project-root.js'

/** The first release of each stored format. */
const firstReleases = {
  roles: '0.1.0',
  checkpoints: '0.2.0',
  jobs: '0.2.0',
  leaseStore: '0.2.0',
  fleets: '0.2.0',
  states: '0.3.0',
  positions: '0.3.0',
  partitions: '0.4.0',
  fingerprints: '0.4.0',
  messages: '0.4.0',
  namedTimers: '0.5.0',
  attempts: '0.5.0',
  watermarks: '0.5.0',
  shapes: '0.5.0',
  backups: '0.5.0',
  methods: '0.6.0',
  postponements: '0.7.0',
  feedOffsets: '0.7.0',
  reasons: '0.8.0',
  fedTopics: '0.8.0',
  termStart: '0.9.0',
  exitNotices: '1.0.0',
  retriedRuns: '2.0.0',
  innerCalls: '2.0.0',
  attemptsInBackups: '2.0.0',
  jobOrders: '3.0.0',
} as const

export type Format = keyof typeof firstReleases

export function stores(version: string, format: Format): boolean {
  return version.localeCompare(firstReleases[format], 'en', { numeric: true }) >= 0
}

/** Of two formats, the one that was released later. */
export function later(one: Format, other: Format): Format {
  return stores(firstReleases[one], other) ? one : other
}

/** Which clock the broker and the writer had: the real one, or one that was a century ahead. */
export type Era = 'past' | 'future'

/** Each era has its own topics, so that no log of the past holds a time of the future. */
export function coordinationTopicOf(era: Era): string {
  return era === 'past' ? '__coordination_state' : 'future'
}

/** The name of a role, fleet, topic, group or member of one release. */
export function nameOf(version: string, era: Era, stem: string): string {
  return `${era}-${version.replaceAll('.', '-')}-${stem}`
}

/** The longest `idMs`, and the longest ttl of the lease store. */
export const longestMs: number = 2 ** 31 - 1

/** The values that a release reported while it wrote, such as terms and due times. The keys begin with the era. */
export type Facts = Readonly<Record<string, string>>

export interface FrozenRelease {
  readonly version: string
  readonly commit: string
  readonly facts: Facts
}

const dataPath = (...path: readonly string[]): string => projectPath('test', 'system', 'frozen', 'data', ...path)

export const packedBroker: string = dataPath('broker.tar.gz')
export const releasesFile: string = dataPath('releases.json')
export const backupFile = (fleet: string): string => dataPath('backups', `${fleet}.ndjson`)

export function frozenReleases(): readonly FrozenRelease[] {
  return existsSync(releasesFile) ? JSON.parse(readFileSync(releasesFile, 'utf8')) : []
}

/** A broker that deletes nothing, however old it is. */
export const keepingBroker: KafkaClusterOptions = {
  nodes: 1,
  transactionVersion: 2,
  kafkaVersion: defaultKafkaVersion,
  zooKeeper: false,
  overrides: {
    'log.cleaner.enable': 'false',
    'log.retention.ms': '-1',
    'offsets.retention.minutes': `${longestMs}`,
    // Kafka keeps these ids for 25 days at most, so the checks that delete them must never run.
    'transaction.remove.expired.transaction.cleanup.interval.ms': `${longestMs}`,
    'producer.id.expiration.check.interval.ms': `${longestMs}`,
    // Each idle second would add two records to the metadata log.
    'metadata.max.idle.interval.ms': '0',
  },
}
