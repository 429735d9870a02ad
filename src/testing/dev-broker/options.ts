/** The dev broker's options, and their checks. Whether a port is free shows only when the broker listens. */
import { coordinationError } from '../../base/errors.js'
import type { ServingCluster } from '../memory/served.js'
import type { DevBrokerLogger } from './log.js'

/** Options of every dev broker. */
export interface DevBrokerBaseOptions {
  /** Port of the first broker; further brokers get the next ones. Default 0 = free ports. */
  readonly port?: number
  /** Where to log; default nowhere. */
  readonly logger?: DevBrokerLogger
}

/** Options of a dev broker with a cluster of its own. */
export interface DevBrokerOptions extends DevBrokerBaseOptions {
  readonly cluster?: undefined
  /** How many brokers; default 1. */
  readonly brokers?: number | undefined
  /** The cluster's level of the feature `transaction.version`: 0, or 2 as new clusters have it; default 2. */
  readonly transactionVersion?: 0 | 2 | undefined
}

/** Options of a dev broker that serves an existing cluster. */
export interface ClusterServerOptions<Cluster extends ServingCluster> extends DevBrokerBaseOptions {
  /** The cluster to serve. Clients reach its brokers at the addresses of this dev broker. */
  readonly cluster: Cluster
}

export interface DevBrokerSettings {
  readonly cluster: ServingCluster | undefined
  readonly port: number
  readonly brokers: number
  readonly transactionVersion: 0 | 2
  readonly logger: DevBrokerLogger | undefined
}

type AnyOptions = DevBrokerOptions | ClusterServerOptions<ServingCluster>

const optionNames: readonly string[] = ['cluster', 'port', 'brokers', 'transactionVersion', 'logger']
const lastPort = 65_535
const maxBrokers = 9

/** @throws `CONFIG` naming the option, its value and the way out. */
export function settingsOf(options: AnyOptions): DevBrokerSettings {
  for (const name of Object.keys(options)) {
    if (name === 'host') throw bad('host', 'is no option: a dev broker has no passwords and listens on 127.0.0.1 alone')
    if (!optionNames.includes(name)) throw bad(name, `is no option of startDevBroker: use ${optionNames.join(', ')}`)
  }
  const { cluster, port = 0, logger } = options
  if (cluster !== undefined) {
    for (const name of ['brokers', 'transactionVersion']) {
      if (name in options) throw bad(name, 'was given beside `cluster`, which has its own: leave one of the two out')
    }
  }
  const { brokers = 1, transactionVersion = 2 } = cluster === undefined ? options : {}
  if (!Number.isInteger(brokers) || brokers < 1 || brokers > maxBrokers) {
    throw bad('brokers', `is ${String(brokers)}: give a whole number from 1 to ${maxBrokers}`)
  }
  if (transactionVersion !== 0 && transactionVersion !== 2) {
    throw bad('transactionVersion', `is ${String(transactionVersion)}: give 0 or 2`)
  }
  const highest = lastPort - (cluster?.nodes.length ?? brokers) + 1
  if (!Number.isInteger(port) || port < 0 || port > highest) {
    throw bad('port', `is ${String(port)}: give 0 for free ports, or a whole number from 1 to ${highest}`)
  }
  return { cluster, port, brokers, transactionVersion, logger }
}

export function bad(option: string, problem: string): Error {
  return coordinationError('CONFIG', `the option \`${option}\` ${problem}`, { option })
}
