// An outbox relay for PostgreSQL. Start as many copies as you like: one relays, and the others stand by.
//
//   psql "$DATABASE_URL" -f examples/outbox/schema.sql
//   KAFKA_BROKERS=localhost:9092 node examples/outbox/main.mjs

import { CoordinationClient, gracefulShutdown } from 'mandate'
import pg from 'pg'
import { relay } from './relay.mjs'

const { DATABASE_URL, KAFKA_BROKERS = 'localhost:9092', ROLE = 'outbox-relay', LEASE_MS = '30000' } = process.env

// Leases are renewed while a query hangs, so without timeouts a silent database would block the relay for ever.
const pool = new pg.Pool({
  connectionString: DATABASE_URL,
  connectionTimeoutMillis: 10_000,
  query_timeout: 15_000,
})
// Without a listener, a restart of PostgreSQL would end the process.
pool.on('error', (error) => console.error(`An idle connection to PostgreSQL has ended: ${error.message}`))

const client = new CoordinationClient({
  kafka: { brokers: KAFKA_BROKERS },
  leaseMs: Number(LEASE_MS),
  logger: { debug() {}, log: console.log, warn: console.warn, error: console.error },
})
gracefulShutdown({ client, cleanup: () => pool.end() })

await client.lead(
  ROLE,
  (leadership) => {
    console.log(`relaying in term ${leadership.term}`)
    return relay(leadership, pool)
  },
  { onError: 'retry' },
)
