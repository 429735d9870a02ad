/**
 * The configuration of a topic: every name that Kafka knows, its default, and what a value may be.
 *
 * It only checks values; the code that a setting controls reads it itself.
 */

type Check = (value: string) => boolean

interface TopicConfigRule {
  readonly byDefault: string
  readonly allows: Check
}

const whole: Check = (value) => /^-?\d{1,19}$/.test(value)
const share: Check = (value) => /^\d+(\.\d+)?$/.test(value) && Number(value) <= 1
const yesOrNo: Check = (value) => /^(true|false)$/i.test(value)
const oneOf =
  (...values: readonly string[]): Check =>
  (value) =>
    values.includes(value)
const anything: Check = () => true
const policies: Check = (value) => value.split(',').every((policy) => ['compact', 'delete'].includes(policy.trim()))

const settings: ReadonlyMap<string, TopicConfigRule> = new Map(
  (
    [
      ['cleanup.policy', 'delete', policies],
      ['compression.gzip.level', '-1', whole],
      ['compression.lz4.level', '9', whole],
      ['compression.type', 'producer', oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer')],
      ['compression.zstd.level', '3', whole],
      ['delete.retention.ms', '86400000', whole],
      ['file.delete.delay.ms', '60000', whole],
      ['flush.messages', '9223372036854775807', whole],
      ['flush.ms', '9223372036854775807', whole],
      ['follower.replication.throttled.replicas', '', anything],
      ['index.interval.bytes', '4096', whole],
      ['leader.replication.throttled.replicas', '', anything],
      ['local.retention.bytes', '-2', whole],
      ['local.retention.ms', '-2', whole],
      ['max.compaction.lag.ms', '9223372036854775807', whole],
      ['max.message.bytes', '1048588', whole],
      ['message.timestamp.after.max.ms', '3600000', whole],
      ['message.timestamp.before.max.ms', '9223372036854775807', whole],
      ['message.timestamp.type', 'CreateTime', oneOf('CreateTime', 'LogAppendTime')],
      ['min.cleanable.dirty.ratio', '0.5', share],
      ['min.compaction.lag.ms', '0', whole],
      ['min.insync.replicas', '1', whole],
      ['preallocate', 'false', yesOrNo],
      ['remote.log.copy.disable', 'false', yesOrNo],
      ['remote.log.delete.on.disable', 'false', yesOrNo],
      ['remote.storage.enable', 'false', yesOrNo],
      ['retention.bytes', '-1', whole],
      ['retention.ms', '604800000', whole],
      ['segment.bytes', '1073741824', whole],
      ['segment.index.bytes', '10485760', whole],
      ['segment.jitter.ms', '0', whole],
      ['segment.ms', '604800000', whole],
      ['unclean.leader.election.enable', 'false', yesOrNo],
    ] as const
  ).map(([name, byDefault, allows]) => [name, { byDefault, allows }]),
)

/** What is wrong with the settings; undefined where nothing is. */
export function problemOfConfigs(configs: ReadonlyMap<string, string>): string | undefined {
  for (const [name, value] of configs) {
    const setting = settings.get(name)
    if (setting === undefined) return `Unknown topic config name: ${name}`
    if (!setting.allows(value)) return `Invalid value ${value} for configuration ${name}`
  }
  return undefined
}

/** Every setting of a topic that is made with `configs`. */
export function allConfigs(configs: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...[...settings].map(([name, { byDefault }]) => [name, byDefault] as const), ...configs])
}
