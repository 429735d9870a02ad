/** A PostgreSQL server with a table of accounts, and connections to it. */
import { createRequire } from 'node:module'
import { postgresql, startServer } from '../../../test/support/servers.js'
import { type Account, accountName, newAccount } from './accounts.js'

/** The part of `pg` that is used here. It comes without types. */
interface Queries {
  query<Row>(query: string | { name: string; text: string }, values?: unknown[]): Promise<{ rows: Row[] }>
}
export interface Pool extends Queries {
  connect(): Promise<Queries & { release(isBroken: boolean): void }>
  on(event: 'error', listener: () => void): void
  end(): Promise<void>
}

export interface DatabaseOptions {
  /** What the workload needs beside the table `accounts`. */
  readonly schema: string
  readonly accounts: number
  /** Of each account. Default `newAccount()`. */
  readonly state?: Account
  readonly synchronousCommit: 'on' | 'off'
  readonly poolSize: number
}

export interface Database {
  readonly pool: Pool
  /** One connection for what is not measured. */
  readonly chores: Pool
  readonly close: () => Promise<void>
}

export async function startDatabase(options: DatabaseOptions): Promise<Database> {
  const pg: { Pool: new (options: object) => Pool } = createRequire(import.meta.url)('pg')
  const server = await startServer(postgresql)
  const poolOf = (max: number): Pool =>
    new pg.Pool({
      connectionString: `postgresql://postgres@${server.address}/postgres`,
      options: `-c synchronous_commit=${options.synchronousCommit}`,
      idleTimeoutMillis: 0,
      max,
    })
  const [pool, chores] = [poolOf(options.poolSize), poolOf(1)]
  await chores.query('create table accounts (name text primary key, state jsonb not null) with (fillfactor = 70)')
  await chores.query(options.schema)
  const names = Array.from({ length: options.accounts }, (_, index) => accountName(index))
  await chores.query('insert into accounts select unnest($1::text[]), $2', [names, options.state ?? newAccount()])
  const close = async (): Promise<void> => {
    // The server may end a connection that the pool is still closing.
    for (const one of [pool, chores]) one.on('error', () => undefined)
    await Promise.all([pool.end(), chores.end()])
    await server.stop()
  }
  return { pool, chores, close }
}

export async function inTransaction(pool: Pool, work: (session: Queries) => Promise<void>): Promise<void> {
  const session = await pool.connect()
  let isBroken = true
  try {
    await session.query('begin')
    await work(session)
    await session.query('commit')
    isBroken = false
  } finally {
    session.release(isBroken)
  }
}
