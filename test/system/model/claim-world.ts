/**
 * What a state of the model of claims is made of: one partition of a fleet's topic, and members with their transaction coordinators.
 *
 * Records are real bytes in the batches of the connection seam. Nothing here decides anything; a world is never changed.
 */
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import type { EntityName, FleetName } from '../../../src/format/fleet/names.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import type { MemberId } from '../../../src/format/names.js'
import type { Log, ProducerIdAndEpoch } from './world.js'

/** How much of what is allowed in one search. */
export interface ClaimBounds {
  readonly members: 2 | 3
  /** Claims that are written, by all members together. */
  readonly claims: number
  readonly releases: number
  /** Members that are evicted, dead or alive. */
  readonly evictions: number
  readonly rejoins: number
}

/** What a process is doing. Offsets are those of its own rows. */
type Phase =
  | { readonly at: 'idle' }
  | { readonly at: 'joining'; readonly row: bigint }
  /** Its claim is written. */
  | { readonly at: 'claiming'; readonly row: bigint }
  /** The judge has no objection, and the commit was not asked for yet. */
  | { readonly at: 'deciding'; readonly row: bigint }
  /** The commit got its response, and its marker was not read. */
  | { readonly at: 'hoping'; readonly row: bigint }
  | { readonly at: 'serving'; readonly row: bigint }
  /** It no longer serves, and the row that says so is written. */
  | { readonly at: 'releasing'; readonly row: bigint }
  /** The broker has refused it. */
  | { readonly at: 'ended' }

export interface Claimer {
  readonly id: MemberId
  /** The producer id and epoch that its coordinator takes. */
  readonly idAndEpoch: ProducerIdAndEpoch
  /** What the coordinator knows of its transaction. No other begins before the marker is written. */
  readonly transaction: 'none' | 'open' | 'committing' | 'aborting'
  /** The epoch that the process has. */
  readonly ownEpoch: number
  readonly session: bigint
  readonly phase: Phase
  /** How many batches it has read at least. */
  readonly read: number
}

export interface ClaimWorld {
  readonly log: Log
  readonly members: readonly Claimer[]
  readonly budget: Omit<ClaimBounds, 'members'>
}

export const fleet: FleetName = parseFleetName('fleet')
export const entity: EntityName = parseEntityName(fleet, 'entity')
export const entityKey: Uint8Array = encodeFleetKey({ kind: 'entity', fleet, entity })
