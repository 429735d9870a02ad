/** The feed whose offsets `position.ts` ties to a fleet. */
import type { Services, Stalls, TopicHead } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'

export interface PositionContext {
  readonly services: Services
  readonly fleet: FleetName
  readonly topic: string
  readonly groupId: string
  /** The number of the topic's partitions. */
  readonly count: number
  readonly stalls: Stalls
  /** Logs each text once. */
  warn(text: string): void
}

/** A feed of a fleet that was imported from a backup. */
export interface ImportedFeed extends PositionContext {
  readonly lastImport: NonNullable<TopicHead['lastImport']>
}
