/** The kafkajs client that the library makes for `kafka: { brokers, ssl, sasl }`. */
import type { KafkaConfig, LogEntry } from 'kafkajs'
import { coordinationError, isCoordinationError, thrownMessage } from '../../base/errors.js'
import { brokerPoolOf, type KafkajsBrokerPool } from './kafkajs-internals.js'

export type DebugLog = (fields: object, message: string) => void

/** kafkajs is loaded at the first dial, so that programs on a `MemoryCluster` never load it. */
export function ownBrokerPool(config: KafkaConfig, debug: DebugLog): KafkajsBrokerPool {
  let loading: Promise<KafkajsBrokerPool> | undefined
  let pool: KafkajsBrokerPool | undefined
  const loaded = (): KafkajsBrokerPool => {
    if (pool === undefined) throw new Error('a broker was made before its sockets')
    return pool
  }
  return {
    get rootLogger() {
      return loaded().rootLogger
    },
    createBroker: (options) => loaded().createBroker(options),
    connectionPoolBuilder: {
      async build(destination) {
        loading ??= load(config, debug)
        pool = await loading
        return await pool.connectionPoolBuilder.build(destination)
      },
    },
  }
}

/** Does no I/O, so no failure here is an outage. @throws `UNSUPPORTED` */
async function load(config: KafkaConfig, debug: DebugLog): Promise<KafkajsBrokerPool> {
  // All levels become `debug`, because the library reports each failure itself, and repeats most requests.
  const log = ({ namespace, log: { message, timestamp: _timestamp, logger: _logger, ...fields } }: LogEntry): void =>
    debug({ component: 'kafkajs', namespace, ...fields }, message)
  try {
    const loaded = await import('kafkajs')
    // kafkajs is CommonJS. In a chunk of its own, a bundler gives it only a default export.
    const { Kafka, logLevel } = Object.hasOwn(loaded, 'Kafka') ? loaded : loaded.default
    return brokerPoolOf(new Kafka({ ...config, logLevel: logLevel.DEBUG, logCreator: () => log }))
  } catch (cause) {
    if (isCoordinationError(cause)) throw cause
    const why = thrownMessage(cause)
    const message = `the package 'kafkajs' cannot be loaded (${why}): ${remedyFor(why)}`
    throw coordinationError('UNSUPPORTED', message, { wanted: 'kafkajs' }, { cause })
  }
}

const banner =
  "import { createRequire as createBundleRequire } from 'node:module'; const require = createBundleRequire(import.meta.url);"

function remedyFor(why: string): string {
  if (/Dynamic require of|require is not defined|expose the `require`/.test(why)) {
    return `an ES module bundle has no \`require\`; give esbuild --banner:js="${banner}" (docs/guides/service.md#bundle-your-service)`
  }
  return 'pass a `Kafka` instance of kafkajs 2.2.4 as the option `kafka`; for a bundle see docs/guides/service.md#bundle-your-service; under Jest set NODE_OPTIONS=--experimental-vm-modules'
}
