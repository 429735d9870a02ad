/** The public list of `mandate/fleet`: named exports only. */
export type { OpenOptions, Placement } from './entities/entities.js'
export type { OwnedEntity, Ownership } from './entities/handle.js'
export type { LastTerm } from './entities/last-term.js'
export { Fleet } from './fleet.js'
export type { FleetOptions } from './options.js'
export type { FleetHealth } from './participation.js'
export type { Batch, ConsumedMessage } from './reading/messages.js'
export type { Shard } from './shards/shard.js'
