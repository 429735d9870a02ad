/** The flags that several subcommands take. */
import { type Flag, type FlagTable, type FlagWithDefault, text, wholeNumber } from './flags.js'
import type { ClusterFlags, ResultFlags } from './session.js'

export const clusterFlags: FlagTable<ClusterFlags> = {
  brokers: {
    ...text('<list>', 'comma-separated host:port list (default: $KAFKA_BROKERS, $KAFKA_BOOTSTRAP_SERVERS)'),
    letter: 'b',
  },
  config: text('<file>', 'properties file with the setting names of Java clients or librdkafka'),
  kafkaModule: text('<file>', "ES module that exports the library's kafka option (default: $MANDATE_KAFKA_MODULE)"),
  clientId: text('<id>', 'the client.id that brokers log (default: mandate)'),
  topic: text('<name>', 'the coordination topic (default: __coordination_state)'),
  logLevel: { ...text('<level>', 'debug, info, warn, error or silent'), byDefault: 'warn' },
}

export const output: Flag<string> = {
  ...text('<format>', 'table, json or ndjson (default: table on a terminal)'),
  letter: 'o',
}

export function timeoutMs(byDefault: number, help = 'how long to wait for the result'): FlagWithDefault<number> {
  return { ...wholeNumber('<ms>', help), byDefault }
}

export const resultFlags: FlagTable<ResultFlags> = { ...clusterFlags, output, timeoutMs: timeoutMs(15_000) }

export const deleteRetentionMs: Flag<number> = wholeNumber(
  '<ms>',
  'delete.retention.ms of new topics: how long a broker may be offline (default and minimum: 3600000)',
)

export const replicationFactor: Flag<number> = wholeNumber(
  '<count>',
  'replication factor of new topics (default: 3, or the number of brokers)',
)
