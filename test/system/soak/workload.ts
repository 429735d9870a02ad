/** The names and the shrunk times that the run and its pods share. */

export const topics = {
  coordination: 'soak',
  fleet: 'soak_fleet',
  notes: 'soak_notes',
  state: 'soak_fleet-orders',
  input: 'input',
  /** One record for each message of `input`. */
  output: 'output',
  events: 'events',
} as const
export const ownTopics = ['coordination', 'fleet', 'notes', 'state'] as const
export type OwnTopic = (typeof ownTopics)[number]

/** Kafka cleans only a partition that is written. With few of them, new member ids reach each one often. */
export const partitions = 4
export const leaseMs = 6_000
export const idleMs = 1_000
export const idMs = 5_000
export const forgetAfterMs = 20_000
/** Each kind of work takes one step in this time, however fast the machine is. */
export const stepMs = 3_000
/** A pod is replaced, and a sample is taken. */
export const roundMs = 15_000

export const topicSettings: Readonly<Record<string, string>> = {
  'delete.retention.ms': '15000',
  'segment.ms': '5000',
  'max.compaction.lag.ms': '15000',
}

export const brokerSettings: Readonly<Record<string, string>> = {
  'log.cleaner.backoff.ms': '1000',
  'log.index.size.max.bytes': '65536',
  'log.segment.delete.delay.ms': '1000',
  'transactional.id.expiration.ms': '45000',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '2000',
  'producer.id.expiration.ms': '30000',
  'producer.id.expiration.check.interval.ms': '2000',
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '2000',
}

export const kinds = ['roles', 'jobs', 'shards', 'leases', 'entities', 'durable entities', 'ids'] as const
export type Kind = (typeof kinds)[number]

export interface Task {
  readonly brokers: string[]
  /** 0 is the pod that lives through the whole run. */
  readonly number: number
}

/** What a pod prints, beside `answer`. */
export type PodEvent =
  /** `loadMs` is the time that Node took to load the program, which shows how busy the machine is. */
  | { readonly event: 'started'; readonly ms: number; readonly bytes: number; readonly loadMs: number }
  | { readonly event: 'done'; readonly kind: Kind }
  /** An error that a busy machine or a killed pod explains. */
  | { readonly event: 'failed'; readonly kind: Kind; readonly message: string }
  /** What must never happen. */
  | { readonly event: 'fault'; readonly message: string }
  | { readonly event: 'warned'; readonly message: string }
  /** The durable entities of this pod that may have state. */
  | { readonly event: 'stores'; readonly names: readonly string[] }
