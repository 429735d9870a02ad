/**
 * Turns the `kafka` option into the connection seam: the only file of this folder that knows of `src/kafka/wire`.
 */

import { coordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import { WarningLimit } from '../base/warning-limit.js'
import type { ApiRange } from '../kafka/requests/api-table.js'
import type { ClusterConnection, ConnectableCluster } from '../kafka/requests/connection.js'
import { isSupported } from '../kafka/wire/bytes/compression.js'
import type { OnThrottled } from '../kafka/wire/channel.js'
import { openKafkaConnection } from '../kafka/wire/connection.js'
import { codecs } from '../kafka/wire/protocol/codecs.js'
import type { Settings } from '../options/settings.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'

/**
 * @throws `CONFIG` or `UNSUPPORTED` if `kafka` is not valid settings, a usable kafkajs `Kafka` or a `MemoryCluster`;
 * either on a Node.js that is too old for the library or the compression.
 */
export function connect(
  kafka: unknown,
  { runtime, compression, decoders, maxWriteConnections }: Settings,
  diagnostics: Diagnostics,
): ClusterConnection {
  if (compression !== undefined && !isSupported(compression)) {
    const remedy = `it came with Node.js 22.15 and 23.8, and this is ${process.version}; use 'gzip', or upgrade Node.js`
    throw coordinationError('CONFIG', `compression is '${compression}', which this Node.js lacks: ${remedy}`, {
      option: 'compression',
    })
  }
  if (isConnectable(kafka)) return kafka.connectCluster(runtime)
  return openKafkaConnection({
    kafka,
    runtime,
    decoders,
    maxWriteConnections,
    onThrottled: quotaWarning(runtime, diagnostics),
    debug: diagnostics.debug,
  })
}

const shortestReportedPauseMs = 100
const warningIntervalMs = 60_000

/**
 * A broker does not say which quota was exceeded. Each of these counts one kind of request, and `request_percentage`
 * counts all.
 */
const quotasByApi: Readonly<Record<string, string>> = {
  Produce: 'Writes take longer; raise producer_byte_rate or request_percentage',
  Fetch: 'Reads take longer, and so do starts and moves of partitions; raise consumer_byte_rate or request_percentage',
  CreateTopics: 'New topics take longer; raise controller_mutation_rate or request_percentage',
}
const quotaOfAll = 'Requests take longer; raise request_percentage'

/** Warns that a quota slows this client down, at most once a minute for each quota. */
export function quotaWarning(runtime: Runtime, diagnostics: Pick<Diagnostics, 'warn'>): OnThrottled {
  const limit = new WarningLimit({ runtime, everyMs: warningIntervalMs })
  return (broker, pauseMs, api = '') => {
    const advice = quotasByApi[api] ?? quotaOfAll
    if (pauseMs < shortestReportedPauseMs || !limit.allows(advice)) return
    diagnostics.warn(
      { broker, pauseMs },
      `This client has exceeded a quota: ${broker} asked for a pause of ${pauseMs} ms. ${advice} of its user or client id`,
    )
  }
}

function isConnectable(kafka: unknown): kafka is ConnectableCluster {
  return typeof kafka === 'object' && typeof Reflect.get(kafka ?? {}, 'connectCluster') === 'function'
}

const optionalApis: ReadonlySet<string> = new Set([
  'ListTransactions',
  'DescribeProducers',
  'DescribeAcls',
  'DescribeConfigs',
  'DescribeGroups',
])

/**
 * Every API of Kafka that the library uses, with the versions that it can send, and whether leading works without it.
 */
export const sentVersions: readonly (ApiRange & { readonly api: string; readonly isOptional: boolean })[] =
  Object.values(codecs)
    // A broker without these requests has no groups for them to describe, so `verify` has nothing to report.
    .filter(({ name }) => name !== 'ConsumerGroupDescribe' && name !== 'StreamsGroupDescribe' && name !== 'ListGroups')
    // Only `doctor --prove` sends this request, and it reports a topic that it could not delete.
    .filter(({ name }) => name !== 'DeleteTopics')
    .filter(({ apiKey }, index, all) => all.findIndex((other) => other.apiKey === apiKey) === index)
    .map(({ name, apiKey, minVersion, maxVersion }) => ({
      api: name,
      apiKey,
      minVersion,
      maxVersion,
      isOptional: optionalApis.has(name),
    }))
