/** The comparisons with which each page of figures begins. They include those that mandate loses. */
import { performancePage, scalePage } from './page.js'

export interface Headline {
  /** The figures come from the first table that has this measure. */
  readonly measure: string
  /** A chart has room for about 40 characters. */
  readonly title: string
  readonly better: 'lower' | 'higher'
  /** Each is a subject or its start, and perhaps a label. The summary compares the first with the other systems. */
  readonly rows: readonly (readonly [subject: string, label?: string])[]
}

const stores = [['etcd'], ['ZooKeeper'], ['PostgreSQL'], ['redlock, not fenced', 'Redis (not fenced)']] as const
const kafkajs = ['stock kafkajs, retries after 1 ms', 'kafkajs'] as const
const writers = [['mandate'], ['Java client', 'Kafka’s Java client'], kafkajs, ...stores] as const
const callers = [['mandate'], ['a PostgreSQL function', 'PostgreSQL'], ['BullMQ'], ['Restate']] as const
const pool = ['PostgreSQL, synchronous_commit on, 512 callers, pool of 32', 'PostgreSQL'] as const

export const headlines: Readonly<Record<string, readonly Headline[]>> = {
  [performancePage]: [
    { measure: 'call-remote-all', title: 'CPU time of a call, 256 in flight', better: 'lower', rows: callers },
    { measure: 'call-remote-one', title: 'One call at a time', better: 'lower', rows: callers },
    { measure: 'write-one', title: 'One fenced write at a time', better: 'lower', rows: writers },
    { measure: 'write-512-200b', title: 'Fenced writes, 512 in flight', better: 'higher', rows: writers },
    {
      measure: 'kill',
      title: 'Failover after a crash, leases of 6 s',
      better: 'lower',
      rows: [['mandate'], ...stores],
    },
    { measure: 'held-roles', title: 'CPU time to lead 200 roles', better: 'lower', rows: [['mandate'], ...stores] },
    {
      measure: 'durable-one',
      title: 'One update of an entity at a time',
      better: 'lower',
      rows: [
        ['mandate, update', 'mandate'],
        ['PostgreSQL, synchronous_commit on', 'PostgreSQL'],
      ],
    },
    {
      measure: 'durable-many',
      title: 'Updates of 1,000 entities, 512 callers',
      better: 'higher',
      rows: [['mandate, 512 callers', 'mandate'], pool],
    },
  ],
  [scalePage]: [
    {
      measure: 'idle-many',
      title: 'Requests to a million idle entities',
      better: 'higher',
      rows: [['mandate, by partition, defaults', 'mandate'], pool],
    },
    {
      measure: 'message-transfer-time',
      title: 'A single transfer between accounts',
      better: 'lower',
      rows: [['mandate'], ['Kafka Streams, exactly_once_v2, RocksDB', 'Kafka Streams']],
    },
    {
      measure: 'message-transfers',
      title: 'Transfers among 100,000 accounts',
      better: 'higher',
      rows: [
        ['mandate, a service: async receive, metrics on', 'mandate'],
        [
          'PostgreSQL, synchronous_commit on, pool of 32, one call of a stored function',
          'PostgreSQL (stored function)',
        ],
      ],
    },
    {
      measure: 'age-start',
      title: 'A start after a week of commits',
      better: 'lower',
      rows: [
        ['mandate, by partition, a week of 1,000 markers a second', '1,000 markers a second'],
        ['mandate, by partition, a week of 100 markers a second', '100 markers a second'],
        ['mandate, by partition, young', 'new topics'],
      ],
    },
  ],
}
