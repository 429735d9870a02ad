/** The ways to elect a leader that the benchmark compares. */
import { pathToFileURL } from 'node:url'
import { projectPath } from '../../../test/support/project-root.js'
import { etcd, postgresql, redis, type ServerKind, zookeeper } from '../../../test/support/servers.js'
import { openPlainGroup, openTransactionalGroup } from './consumer-group.js'
import { openMandate, openShards } from './mandate.js'
import type { OpenRival } from './rival.js'

export interface RivalKind {
  /** Names its row, and says so if the store accepts the writes of a leader that was replaced. */
  readonly name: string
  /** Undefined for those that use Kafka. */
  readonly server?: ServerKind
  readonly open: OpenRival
}

/** An adapter in plain JavaScript: its package is installed beside it, so the project cannot check its types. */
function adapter(file: string): OpenRival {
  return async (options) => {
    const url = pathToFileURL(projectPath('tools/bench/rivals', file)).href
    const { open }: { readonly open: OpenRival } = await import(url)
    return await open(options)
  }
}

export type RivalName =
  | 'mandate'
  | 'mandateWithNotice'
  | 'mandateShard'
  | 'etcd'
  | 'zookeeper'
  | 'postgresql'
  | 'redlock'
  | 'redisSemaphore'
  | 'transactionalGroup'
  | 'plainGroup'

export const rivals: Readonly<Record<RivalName, RivalKind>> = {
  mandate: { name: 'mandate', open: openMandate },
  mandateWithNotice: { name: 'mandate with exitNotice', open: (options) => openMandate(options, true) },
  mandateShard: { name: 'mandate, a shard with exitNotice', open: openShards },
  etcd: { name: 'etcd', server: etcd, open: adapter('etcd.mjs') },
  zookeeper: { name: 'ZooKeeper', server: zookeeper, open: adapter('zookeeper.mjs') },
  postgresql: { name: 'PostgreSQL', server: postgresql, open: adapter('postgresql.mjs') },
  redlock: { name: 'redlock, not fenced', server: redis, open: adapter('redlock.mjs') },
  redisSemaphore: { name: 'redis-semaphore, not fenced', server: redis, open: adapter('redis-semaphore.mjs') },
  transactionalGroup: { name: 'consumer group, transactions', open: openTransactionalGroup },
  plainGroup: { name: 'consumer group, not fenced', open: openPlainGroup },
}
