/** The kafkajs client that the library makes for `kafka: { brokers, ssl, sasl }`. */
import type { KafkaConfig, LogEntry } from 'kafkajs'
import { coordinationError } from '../../base/errors.js'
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

async function load(config: KafkaConfig, debug: DebugLog): Promise<KafkajsBrokerPool> {
  const { Kafka, logLevel } = await import('kafkajs').catch((cause: unknown) => {
    const remedy = 'pass a `Kafka` of kafkajs 2.2.4, or under Jest set NODE_OPTIONS=--experimental-vm-modules'
    const message = `the package 'kafkajs' cannot be loaded (${cause}): ${remedy}`
    throw coordinationError('UNSUPPORTED', message, { wanted: 'kafkajs' }, { cause })
  })
  // All levels become `debug`, because the library reports each failure itself, and repeats most requests.
  const log = ({ namespace, log: { message, timestamp: _timestamp, logger: _logger, ...fields } }: LogEntry): void =>
    debug({ component: 'kafkajs', namespace, ...fields }, message)
  return brokerPoolOf(new Kafka({ ...config, logLevel: logLevel.DEBUG, logCreator: () => log }))
}
