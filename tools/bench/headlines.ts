/** The comparisons of the users' page of performance. They include those that mandate loses. */

export interface Headline {
  /** Its first row that begins with "mandate" is compared with the rivals. */
  readonly measure: string
  /** Another row of mandate to compare, and the name of its chart. */
  readonly variant?: { readonly subject: string; readonly chart: string }
  /** A chart has room for about 40 characters. */
  readonly title: string
  readonly better: 'lower' | 'higher'
  /** Each is a subject or its start, and perhaps a label. */
  readonly rivals: readonly (readonly [subject: string, label?: string])[]
  /** The start of a row that sends only the requests. It stands beside mandate's figure, and is no rival. */
  readonly floor?: string
}

const stores = [['etcd'], ['ZooKeeper'], ['PostgreSQL'], ['redlock, not fenced', 'unfenced Redis']] as const
const floor = 'the requests alone'
const allClients = [
  ['Java client'],
  ['stock kafkajs', 'kafkajs'],
  ['@platformatic/kafka', 'Platformatic'],
  ['@confluentinc/kafka-javascript', 'Confluent'],
] as const
const writers = [...allClients, ...stores] as const
const callers = [['a PostgreSQL function', 'PostgreSQL'], ['BullMQ'], ['Restate']] as const
const postgresql = ['PostgreSQL, synchronous_commit on', 'PostgreSQL'] as const
const streams = ['Kafka Streams'] as const

const comparisons: readonly Headline[] = [
  { measure: 'acquire', title: 'Acquiring a free role', better: 'lower', rivals: stores },
  { measure: 'kill', title: 'Failover after SIGKILL, 6 s leases', better: 'lower', rivals: stores },
  { measure: 'held-roles', title: 'Leading 200 roles, 6 s leases', better: 'lower', rivals: stores },
  { measure: 'write-one', title: 'One fenced write', better: 'lower', rivals: writers, floor },
  { measure: 'write-512-200b', title: 'Fenced writes, 512 in flight', better: 'higher', rivals: writers, floor },
  {
    measure: 'write-512-200b',
    variant: { subject: 'mandate, one send', chart: 'write-one-send' },
    title: '512 messages in one send',
    better: 'higher',
    rivals: allClients,
    floor,
  },
  { measure: 'call-remote-one', title: 'One remote call', better: 'lower', rivals: callers },
  { measure: 'call-remote-all', title: 'CPU time per call, 256 in flight', better: 'lower', rivals: callers },
  { measure: 'durable-one', title: 'One update of an entity', better: 'lower', rivals: [postgresql] },
  { measure: 'durable-many', title: 'Updates of 1,000 entities, 512 callers', better: 'higher', rivals: [postgresql] },
  { measure: 'message-transfer-time', title: 'One transfer between accounts', better: 'lower', rivals: [streams] },
  {
    measure: 'message-transfers',
    title: 'Transfers among 100,000 accounts',
    better: 'higher',
    rivals: [['PostgreSQL, synchronous_commit on, pool of 32, one call of a stored function', 'PostgreSQL'], streams],
  },
  { measure: 'durable-restore', title: 'Starting with a million entities', better: 'lower', rivals: [streams] },
]

const reads: readonly Headline[] = [
  { measure: 'read-backlog', title: 'Reading a backlog', better: 'higher', rivals: allClients },
  { measure: 'read-distant', title: 'Reading a backlog, 5 ms of network', better: 'higher', rivals: allClients },
  ...['gzip', 'snappy', 'lz4', 'zstd'].map(
    (codec): Headline => ({
      measure: `read-small-${codec}`,
      title: `Reading batches of 2 records, ${codec}`,
      better: 'higher',
      rivals: allClients,
    }),
  ),
]

const shards: readonly Headline[] = [
  { measure: 'shard-throughput', title: 'Copying a backlog', better: 'higher', rivals: allClients },
  { measure: 'copy-distant', title: 'Copying a backlog, 5 ms of network', better: 'higher', rivals: allClients },
  { measure: 'copy-distant-8', title: 'The same into eight partitions', better: 'higher', rivals: allClients },
  {
    measure: 'copy-distant-small',
    title: 'Copying batches of 20, 5 ms of network',
    better: 'higher',
    rivals: allClients,
  },
  {
    measure: 'crash-shard',
    title: "A shard's failover after an exception",
    better: 'lower',
    rivals: [['consumer group', "kafkajs's consumer group"]],
  },
]

const java = ['Java client'] as const

const services: readonly Headline[] = [
  {
    measure: 'copy-delay',
    title: 'Input to committed output, 16 partitions',
    better: 'lower',
    rivals: [java, ['mandate, a transaction for each partition', 'mandate without acrossPartitions']],
  },
  { measure: 'read-headers', title: 'CPU time to read a record with headers', better: 'lower', rivals: [java] },
  {
    measure: 'roles-at-once',
    title: '12 roles write at once, three brokers',
    better: 'lower',
    rivals: [java, ['a mandate client for each role']],
  },
]

const crashes: readonly Headline[] = [
  { measure: 'crash', title: 'Failover after an exception, 6 s leases', better: 'lower', rivals: stores.slice(0, 3) },
]

/** By the name of the page of results that has their figures. */
export const headlines: Readonly<Record<string, readonly Headline[]>> = {
  comparisons,
  reads,
  shards,
  crashes,
  services,
}
