/** Names and sizes of the workload. A *stream* is anything with one owner at a time: a role, an entity or a shard. */

/** The default and the most. The durations of faults and the timeout of a run are made for it. */
export const longestLeaseMs = 15_000
export const fleetName = 'fleet'
export const shardSet = 'shards'
export const shardCount = 16
/** These tell a crash that the run has asked for from any other. */
export const plannedCrash = { message: 'The run asked for this crash', exitCode: 67 } as const

export const topics = {
  coordination: '__coordination_state',
  fleet: '__coordination_fleet',
  offsets: '__consumer_offsets',
  /** Roles write it and shards read it, so the shards meet open and aborted transactions. */
  events: 'events',
  /** Entities and all consumers write it. */
  results: 'results',
} as const

const numbered = (stem: string, length: number): string[] => Array.from({ length }, (_, index) => `${stem}${index}`)

export const writingRoles: readonly string[] = numbered('writer-', 18)
/** Each has an input topic and a consumer group of its own name. */
export const consumingRoles: readonly string[] = numbered('consumer-', 2)
export const roles: readonly string[] = [...writingRoles, ...consumingRoles]
/** A handle on each stays open and writes, so faults meet writes in flight. */
export const busyEntities: readonly string[] = numbered('busy-', 20)
/** Each is opened for one write now and then. */
export const quietEntities: readonly string[] = numbered('quiet-', 1_980)
export const allTopics: readonly string[] = [...Object.values(topics), ...consumingRoles]

export interface Stream {
  readonly name: string
  readonly kind: 'role' | 'consuming role' | 'shard' | 'busy entity' | 'quiet entity' | 'partition'
  readonly input?: { readonly group: string; readonly topic: string; readonly partition: number }
}

export const streams: readonly Stream[] = [
  ...writingRoles.map((name): Stream => ({ name, kind: 'role' })),
  ...consumingRoles.map(
    (name): Stream => ({ name, kind: 'consuming role', input: { group: name, topic: name, partition: 0 } }),
  ),
  ...numbered(`/${shardSet}/`, shardCount).map(
    (name, partition): Stream => ({ name, kind: 'shard', input: { group: shardSet, topic: topics.events, partition } }),
  ),
  ...busyEntities.map((name): Stream => ({ name, kind: 'busy entity' })),
  ...quietEntities.map((name): Stream => ({ name, kind: 'quiet entity' })),
]

/** The JSON value of each guarded record. The record's key is the stream. */
export interface Payload {
  readonly id: string
  /** The offsets of the input that this record is the result of. */
  readonly inputs: readonly number[]
}
