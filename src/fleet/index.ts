/**
 * Spreads entities and shards over the replicas of a service, with one fenced owner each, and forwards requests to the
 * owner.
 *
 * Start with {@link Fleet}.
 *
 * @module mandate/fleet
 */

export type { EntityReason } from '../format/fleet/entity.js'
export type { DueEntity, MessageReport, StuckMessage } from '../format/fleet/message-report.js'
export type { ConsumedMessage } from '../index.js'
export type { PlannedMove } from './balance/dry-run.js'
export type { Leftover } from './cleanup/leftover-rows.js'
export type { Migration, ReversibleMigration } from './durable/migrations.js'
export type {
  DurableOptions,
  EntityChange,
  EntityTurn,
  FailedMessage,
  NamedTimer,
  ReceiveTurn,
  RetryPolicy,
  StateCodec,
  TimerOptions,
  UpdateOptions,
} from './durable/options.js'
export type { FedMessages, FedRecord, FeedOptions, ToMessages } from './feeds/options.js'
export { Fleet } from './fleet.js'
export type { FleetHealth } from './health.js'
export type { LastTerm } from './log/last-term.js'
export type { MessageOptions } from './messages/message-record.js'
export type { Backlog } from './observe/backlog.js'
export type { PastOwner } from './observe/history.js'
export type { EntityFilter, EntityPage } from './observe/list.js'
export type { EntityStatus, MemberStatus } from './observe/status.js'
export type { MessageList, MessageStatus } from './observe/stored-messages.js'
export type { DrainResult } from './operate/operator.js'
export type { PruneOptions } from './operate/prune.js'
export type { FleetOptions } from './options.js'
export type { Placement } from './placement/placement.js'
export type { ForwardOptions, ForwardUpgradeOptions } from './routing/forward-options.js'
export type { OpenOptions } from './serving/entity-host.js'
export type { DurableEntity, OwnedEntity, Ownership, Updatable, WithUpdate } from './serving/handle.js'
export type { Batch, Shard, ShardReadOptions } from './shards/shard.js'
export type { StoredEntity, StoredOptions } from './stored-entities.js'
