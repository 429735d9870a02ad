/** A dev broker for tests whose clients call a broker while it is down. */
import {
  type ClusterServerOptions,
  type DevBroker,
  type DevBrokerOptions,
  type ServingCluster,
  startDevBroker,
} from '../../src/testing/index.js'
import { freePort } from './free-ports.js'

/** Like `startDevBroker`, on ports that no other test gets, also after a broker has stopped. */
export function startReservedBroker(options?: Omit<DevBrokerOptions, 'port'>): Promise<DevBroker>
export function startReservedBroker<Cluster extends ServingCluster>(
  options: Omit<ClusterServerOptions<Cluster>, 'port'>,
): Promise<DevBroker<Cluster>>
export async function startReservedBroker(
  options: DevBrokerOptions | ClusterServerOptions<ServingCluster> = {},
): Promise<DevBroker<ServingCluster>> {
  if (options.cluster === undefined) return await startDevBroker({ ...options, port: await freePort(options.brokers) })
  return await startDevBroker({ ...options, port: await freePort(options.cluster.nodes.length) })
}
