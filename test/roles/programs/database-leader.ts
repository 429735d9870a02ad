/**
 * A member whose leader queries PostgreSQL and then writes to Kafka, again and again. Each term has a session of its own.
 * It responds to each line of its input with its health, and closes at the input's end. `at` is on the machine's monotonic clock.
 */
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { CoordinationClient, type Leadership } from '../../../src/index.js'
import { codeOf } from '../../support/code-of.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'

export interface DatabaseLeaderSetup {
  readonly brokers: readonly string[]
  readonly databaseUrl: string
  readonly memberId: string
  readonly role: string
  readonly topic: string
  readonly progressTimeoutMs: number
  readonly queriesInTransact: boolean
}

interface Session {
  connect(): Promise<void>
  query(text: string): Promise<{ rows: { pid: number }[] }>
  end(): Promise<void>
}

const pg: { Client: new (url: string) => Session } = createRequire(import.meta.url)('pg')
const setup: DatabaseLeaderSetup = JSON.parse(process.argv[2] ?? '')
const { memberId, role, topic, progressTimeoutMs } = setup

const say = (event: string, fields: object = {}): void =>
  void process.stdout.write(`${JSON.stringify({ event, at: Number(process.hrtime.bigint()) / 1e6, ...fields })}\n`)
const warn = ({ err }: { err?: unknown }, message: string): void => say('warning', { message, error: codeOf(err) })
const logger = { ...silentLogger, warn, error: warn }
const client = new CoordinationClient({ kafka: kafkaAt(setup.brokers), memberId, logger })

async function step(leadership: Leadership, session: Session, name: string): Promise<void> {
  const record = (part: string) => ({ topic, messages: [{ value: `${name} ${part}` }] })
  const query = async (): Promise<void> => {
    await session.query('SELECT 1')
    if (leadership.signal.aborted) say('woke', { name })
  }
  if (setup.queriesInTransact) {
    await leadership.transact(async (transaction) => {
      await transaction.send(record('before'))
      await query()
      await transaction.send(record('after')).catch(refused)
    })
  } else {
    await query()
    await leadership.send(record('after')).catch(refused)
  }
}

function refused(error: unknown): never {
  say('refused', { error: codeOf(error) })
  throw error
}

async function work(leadership: Leadership): Promise<void> {
  const { signal, term } = leadership
  say('leads', { term: `${term}` })
  signal.addEventListener('abort', () => say('aborted', { name: signal.reason.name, message: signal.reason.message }))
  const session = new pg.Client(setup.databaseUrl)
  await session.connect()
  const { rows } = await session.query('SELECT pg_backend_pid() AS pid')
  try {
    for (let count = 1; !signal.aborted; count += 1) {
      const name = `${term}/${count}`
      await step(leadership, session, name)
      leadership.progress()
      say('progress', { name, backend: rows[0]?.pid })
      await delay(100)
    }
  } finally {
    // `end` would cut a hung query off, so this waits behind it.
    await session.query('SELECT 1')
    await session.end()
  }
}

const leading = client.lead(role, work, { progressTimeoutMs, onError: 'retry' })
for await (const line of createInterface({ input: process.stdin })) {
  say('answer', { id: JSON.parse(line).id, health: client.health() })
}
await client.close()
await leading
