/**
 * Judges how much a starting process reads of a topic, and the settings that decide it.
 *
 * Pure: sizes and settings in, findings out. Settings that only allow growth are an `info`, because `doctor` must still
 * pass on a young or quiet topic with such settings. Settings that keep erased state on disk for long are a warning.
 */
import { addressOf } from '../base/broker-list.js'
import { maxOf } from '../base/extremes.js'
import { durationText, limitOf, retentionSetting as retention, shortestRetentionMs } from '../base/retention.js'
import { shellWord } from '../base/shell-word.js'
import type { Node } from '../kafka/requests/api-table.js'
import { shortestMarkerBytes } from '../kafka/requests/record-types.js'
import { growthSettings, stateGrowthSettings } from '../kafka/requests/topic-creation.js'
import type { Judgement, VerifySize } from './finding.js'
import type { TopicCheck } from './topic-findings.js'

export interface PartitionSize {
  readonly partition: number
  readonly bytes: number
  readonly markerBytes: number
  readonly accuracy: VerifySize['accuracy']
  /** The most bytes of markers in a row that were seen. */
  readonly longestMarkerRunBytes: number
  /** How long before the newest append a record was replaced that is still in the log; 0 if none was seen. */
  readonly uncleanedMs: number
}

export interface GrowthFacts {
  readonly kind: 'coordination' | 'fleets' | 'notes' | 'state'
  readonly check: Pick<TopicCheck, 'name' | 'settings'>
  /** Empty if the topic may not be read. */
  readonly partitions: readonly PartitionSize[]
  readonly ownedBy?: Judgement['ownedBy']
  /** The broker that the command names. */
  readonly broker: Node | undefined
}

interface SettingChange {
  readonly setting: string
  readonly found: number | undefined
  readonly wanted: number
}

const mebibyte = 1024 * 1024
const hourMs = 3_600_000
const manual = 'docs/operations/cluster.md#growth'
const priceOfShorter =
  'a broker may then be out of sync only for that time, or it can bring deleted records back (docs/operations/cluster.md#retention)'
/** This limit lies above the 59 MB that a state topic holds at 100 markers a second. */
const tooManyBytes = 64 * mebibyte
/** This limit is three times the `max.compaction.lag.ms` of our topics. */
const longestUncleanedMs = 3 * hourMs
const maxLag = 'max.compaction.lag.ms'
/** A service may refuse our hour. A longer lag that still bounds an erasure must not fail `doctor` for ever. */
const longestErasureMs = 7 * 24 * hourMs
/** The `segment.ms` that a topic is made with if the cluster refuses a shorter one. */
const fallbackSegmentMs = 600_000
/** The default `max.partition.fetch.bytes` and `fetch.max.bytes` of Java's consumer. */
const javaPartitionBytes = mebibyte
const javaFetchBytes = 50 * mebibyte
/** This limit lies above the 674 kB that one role at the default lease leaves in a day. */
const nearlyBlindBytes = 0.75 * javaPartitionBytes

export function judgeGrowth(facts: GrowthFacts): readonly Judgement[] {
  const { kind, check, partitions } = facts
  const size = sizeOf(partitions)
  const changes = changesOf(facts)
  // Raising a setting makes no start faster, so that is never the cure for a slow start.
  const slow = judgeSlowStart(
    facts,
    changes.filter((change) => !isTooLow(change)),
  )
  const hasOtherHarm = (change: SettingChange): boolean => isTooLow(change) || erasureLagMs(facts, change) > 0
  return [
    ...slow,
    ...judgeSettings(facts, slow.length > 0 ? changes.filter(hasOtherHarm) : changes),
    ...(kind === 'coordination' ? judgeMarkerRun(partitions) : []),
    ...(size === undefined ? [] : [figures(facts, size)]),
  ].map((finding) => ({ ...finding, topic: check.name }))
}

function sizeOf(partitions: readonly PartitionSize[]): VerifySize | undefined {
  const largest = greatest(partitions, ({ bytes }) => bytes)
  if (largest === undefined) return undefined
  const accuracies = new Set(partitions.map(({ accuracy }) => accuracy))
  return {
    bytes: partitions.reduce((sum, { bytes }) => sum + bytes, 0),
    markerBytes: partitions.reduce((sum, { markerBytes }) => sum + markerBytes, 0),
    accuracy: (['at-least', 'estimate'] as const).find((one) => accuracies.has(one)) ?? 'exact',
    largestPartition: { partition: largest.partition, bytes: largest.bytes, markerBytes: largest.markerBytes },
  }
}

function figures({ kind, ownedBy }: GrowthFacts, size: VerifySize): Judgement {
  const ofState =
    ownedBy === 'partition' ? 'partition 0 and those that it owns, so all if it is alone' : 'up to the whole topic'
  const { largestPartition: largest, accuracy } = size
  return {
    code: 'topic-size',
    severity: 'info',
    found: `${sizeText(size, accuracy)}; the largest partition, ${largest.partition}, has ${sizeText(largest, accuracy)}`,
    why: `a starting process reads ${kind === 'state' ? ofState : 'each partition that it needs'}`,
    wanted: `the live records, plus transaction markers no older than ${retention} plus 30 minutes`,
    remedy: `nothing, unless another finding names this topic; see ${manual}`,
    size,
    ...(ownedBy !== undefined && { ownedBy }),
  }
}

/**
 * The settings that differ from ours towards growth, and a retention or segments that are too short. If none can be
 * read, all of ours but the retention. A longer retention is the user's choice, so no command shortens it.
 */
function changesOf({ kind, check: { settings } }: GrowthFacts): readonly SettingChange[] {
  const made = kind === 'state' ? stateGrowthSettings : growthSettings
  const ours = [...made].map(([setting, value]) => ({ setting, found: undefined, wanted: Number(value) }))
  if (settings.kind !== 'responded') return ours.filter(({ setting }) => setting !== retention)
  return [...ours, { setting: 'min.compaction.lag.ms', wanted: 0 }].flatMap(({ setting, wanted }) => {
    const found = limitOf(settings.value, setting)
    const [least, most] = rangeOf(setting, wanted)
    const isWrong = found === undefined ? kind === 'state' && setting === maxLag : found < least || found > most
    return isWrong ? [{ setting, found, wanted }] : []
  })
}

function rangeOf(setting: string, ours: number): readonly [least: number, most: number] {
  if (setting === retention) return [ours, Number.POSITIVE_INFINITY]
  return setting === 'segment.ms' ? [ours, fallbackSegmentMs] : [0, ours]
}

function isTooLow({ found, wanted }: SettingChange): boolean {
  return found !== undefined && found < wanted
}

/** For how long the setting lets the cleaner keep erased state; 0 if it has no part in that. */
function erasureLagMs({ kind }: GrowthFacts, { setting, found }: SettingChange): number {
  return kind === 'state' && setting.endsWith('.compaction.lag.ms') ? (found ?? Number.POSITIVE_INFINITY) : 0
}

function harmOf(facts: GrowthFacts, change: SettingChange): string {
  if (erasureLagMs(facts, change) > 0)
    return `after an erasure, the entity's bytes can stay on the brokers' disks for the compaction lag, and for ever without ${maxLag} (docs/operations/backup.md#when-the-bytes-have-left)`
  if (!isTooLow(change))
    return 'markers and replaced records stay longer than needed, and a starting process reads all of them'
  return change.setting === retention
    ? `a broker that is out of sync for longer than ${retention} can bring deleted records back, and a process stops if its first read always takes over a quarter of that time`
    : 'if the log cleaner stops, short segments soon use up the memory maps of the broker'
}

function judgeSettings(facts: GrowthFacts, changes: readonly SettingChange[]): readonly Judgement[] {
  const { settings } = facts.check
  if (settings.kind !== 'responded' || changes.length === 0) return []
  const isHarmful = changes.some((one) => one.setting === retention || erasureLagMs(facts, one) > longestErasureMs)
  return [
    {
      code: 'topic-setting',
      severity: isHarmful ? 'warning' : 'info',
      found: foundText(facts, changes),
      why: [...new Set(changes.map((change) => harmOf(facts, change)))].join('; '),
      wanted: changes.map(({ setting, wanted }) => `${setting} = ${wanted}`).join(', '),
      ...cure(facts, changes),
    },
  ]
}

function judgeSlowStart(facts: GrowthFacts, changes: readonly SettingChange[]): readonly Judgement[] {
  const { kind, check, partitions } = facts
  const whole = sizeOf(partitions)
  if (whole === undefined) return []
  const uncleanedMs = greatest(partitions, (one) => one.uncleanedMs)?.uncleanedMs ?? 0
  // That holds by partition too, because the first member to start takes all partitions.
  const reads = kind === 'state' ? [{ ...whole, uncleanedMs, partition: undefined }] : partitions
  const isUncleaned = (read: (typeof reads)[number]): boolean =>
    read.bytes > tooManyBytes && read.uncleanedMs > longestUncleanedMs
  // A stored record keeps its marker, which is smaller than the record. So only markers above a half are surely spare.
  const tooLarge = reads.filter(
    (read) => isUncleaned(read) || (read.markerBytes > tooManyBytes && read.markerBytes > read.bytes / 2),
  )
  const worst = greatest(tooLarge, ({ bytes }) => bytes)
  if (worst === undefined) return []
  const uncleaned = tooLarge.find(isUncleaned)
  const hasWrongSettings = check.settings.kind === 'responded' && changes.length > 0
  const { remedy, command } = changes.length > 0 ? cure(facts, changes) : { remedy: undefined, command: undefined }
  const found = [
    `a start reads ${sizeText(worst, worst.accuracy)}`,
    tooLarge.length > 1 && `${tooLarge.length} partitions are too large`,
    uncleaned &&
      `records that were replaced ${durationText(uncleaned.uncleanedMs)} before the last write are still there`,
    hasWrongSettings && foundText(facts, changes),
  ]
  const remedies = [
    remedy,
    uncleaned &&
      `${hasWrongSettings ? 'If that does not help, check' : 'Check'} that the brokers' log cleaner runs (log.cleaner.enable, log-cleaner.log, the metric uncleanable-partitions-count), and that no open transaction holds it back.`,
    !uncleaned &&
      !hasWrongSettings &&
      `If ${retention} was lowered lately, wait until the old one has passed. Otherwise commit less often: each commit leaves ${shortestMarkerBytes} bytes in each partition that it wrote to.`,
    !uncleaned && retentionTrade(facts),
  ]
  return [
    {
      code: 'slow-start',
      severity: hasWrongSettings || uncleaned ? 'warning' : 'info',
      found: found.filter(Boolean).join('; '),
      wanted: `the live records, plus less than ${bytesText(tooManyBytes)} of markers`,
      remedy: remedies.filter(Boolean).join(' '),
      ...(worst.partition !== undefined && { partition: worst.partition }),
      ...(command !== undefined && { command }),
    },
  ]
}

/**
 * Java's consumer returns an empty poll for a response that has only markers, and the Java port takes that for the end
 * of the log.
 */
function judgeMarkerRun(partitions: readonly PartitionSize[]): readonly Judgement[] {
  const affected = partitions.filter(({ longestMarkerRunBytes }) => longestMarkerRunBytes >= nearlyBlindBytes)
  const worst = greatest(affected, ({ longestMarkerRunBytes }) => longestMarkerRunBytes)
  if (worst === undefined) return []
  const { partition, longestMarkerRunBytes: runBytes } = worst
  // A run that was not read to its end may hold all markers of its partition.
  const longestPossible = affected.map((one) =>
    one.accuracy === 'exact' ? one.longestMarkerRunBytes : one.markerBytes,
  )
  const neededBytes = 2 ** Math.ceil(Math.log2(Math.max(16 * mebibyte, 2 * maxOf(longestPossible))))
  const fetchBytes = Math.min(neededBytes, 1024 * mebibyte)
  const consumer = ['max.partition.fetch.bytes', ...(fetchBytes > javaFetchBytes ? ['fetch.max.bytes'] : [])]
  const others = affected.length > 1 ? `; ${affected.length} partitions have such a run` : ''
  return [
    {
      code: 'marker-run',
      severity: 'warning',
      found: `${worst.accuracy === 'exact' ? '' : 'at least '}${bytesText(runBytes)} of transaction markers in a row${others}`,
      wanted: `well below ${bytesText(javaPartitionBytes)}, the default max.partition.fetch.bytes of Java's consumer`,
      remedy: `Nothing, if the Java port does not read this topic. Otherwise give its consumer ${consumer.map((setting) => `${setting}=${fetchBytes}`).join(' and ')}. No size helps if a whole segment has only markers. A ${retention} of an hour makes that unlikely, but ${priceOfShorter}; see docs/reference/ports.md#runs-of-markers`,
      partition,
    },
  ]
}

/** The command that makes the changes, and what follows from it. */
function cure({ check, broker }: GrowthFacts, changes: readonly SettingChange[]): { remedy: string; command: string } {
  const server = broker === undefined ? 'HOST:PORT' : addressOf(broker)
  const configs = changes.map(({ setting, wanted }) => `${setting}=${wanted}`)
  const words = ['--bootstrap-server', server, '--entity-type', 'topics', '--entity-name', check.name]
  const alter = ['kafka-configs.sh', ...words, '--alter', '--add-config'].map(shellWord).join(' ')
  const sentences = [
    'Run the command, with --command-config FILE if the cluster needs TLS or a login.',
    changes.some(({ setting, wanted }) => setting === 'segment.ms' && wanted < fallbackSegmentMs) &&
      `If the cluster refuses that segment.ms, use ${fallbackSegmentMs}.`,
    changes.some(({ setting }) => setting === maxLag) &&
      `If the cluster refuses that ${maxLag}, use the lowest value that it accepts.`,
    changes.length > 1 &&
      'It changes one setting at a time, so a setting that the cluster refuses does not block the others.',
    changes.some(({ setting }) => setting === retention)
      ? `Then restart the processes that use the topic, because they read ${retention} only at their start.`
      : 'No process needs a restart.',
  ]
  return {
    remedy: sentences.filter(Boolean).join(' '),
    command:
      configs.length === 1
        ? `${alter} ${configs[0]}`
        : `for setting in ${configs.join(' ')}; do ${alter} "$setting"; done`,
  }
}

function retentionTrade({ check: { settings } }: GrowthFacts): string | undefined {
  const retentionMs = settings.kind === 'responded' ? limitOf(settings.value, retention) : undefined
  if (retentionMs === undefined || retentionMs <= shortestRetentionMs) return undefined
  return `The topic keeps markers for ${durationText(retentionMs)}. A shorter ${retention}, of an hour at least, makes starts faster, but ${priceOfShorter}.`
}

/** With the broker's own text, because a number loses digits of the largest 64-bit value. */
function foundText({ check: { settings } }: GrowthFacts, changes: readonly SettingChange[]): string {
  const values = settings.kind === 'responded' ? settings.value : undefined
  return changes.map(({ setting }) => `${setting} = ${values?.get(setting) ?? 'not reported'}`).join(', ')
}

function sizeText(size: Pick<VerifySize, 'bytes' | 'markerBytes'>, accuracy: VerifySize['accuracy']): string {
  return `${bytesText(size.bytes, accuracy)}, of which ${bytesText(size.markerBytes)} are transaction markers`
}

export function bytesText(bytes: number, accuracy: VerifySize['accuracy'] = 'exact'): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  const amount = Number((bytes / 1024 ** power).toFixed(1))
  const prefix = { exact: '', estimate: 'about ', 'at-least': 'at least ' }[accuracy]
  return `${prefix}${amount} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

function greatest<T>(items: readonly T[], by: (item: T) => number): T | undefined {
  return items.reduce<T | undefined>(
    (best, item) => (best === undefined || by(item) > by(best) ? item : best),
    undefined,
  )
}
