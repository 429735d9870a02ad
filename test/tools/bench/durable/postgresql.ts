/** The accounts in PostgreSQL: one transaction with a row lock, an id row and an outbox row. */
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { missingServer, postgresql, startServer } from '../../../support/servers.js'
import type { Bench, Subject } from '../measure.js'
import { type Account, accountName, idMsOf, newAccount, notice, shrunkAccounts } from './accounts.js'
import { type Bank, type Load, withCallers } from './callers.js'

/** The part of `pg` that is used here. It comes without types. */
interface Queries {
  query<Row>(query: string | { name: string; text: string }, values?: unknown[]): Promise<{ rows: Row[] }>
}
interface Pool extends Queries {
  connect(): Promise<Queries & { release(isBroken: boolean): void }>
  on(event: 'error', listener: () => void): void
  end(): Promise<void>
}

const schema = `
  create table accounts (name text primary key, state jsonb not null) with (fillfactor = 70);
  create table ids (account text, id uuid, answer jsonb, at float8 not null, primary key (account, id));
  create index on ids (at);
  create table outbox (position bigserial primary key, key text not null, value text not null)`

const lock = { name: 'lock', text: 'select state from accounts where name = $1 for update' }
/** One round trip for the three writes. It writes nothing and returns no row if the id is known. */
const write = {
  name: 'write',
  text: `
    with fresh as (insert into ids values ($1, $2, $3, $4) on conflict do nothing returning account),
      changed as (update accounts set state = $5 from fresh where name = fresh.account)
    insert into outbox (key, value) select account, $6 from fresh returning position`,
}
const sweep = { name: 'sweep', text: 'delete from ids where at < $1' }

/** More connections than these only wait for the same row locks and cores. */
const poolSizeOf = ({ callers, entities }: Load): number => Math.min(callers, 4 * entities, 32)

async function deposit(pool: Pool, name: string, at: number): Promise<void> {
  const session = await pool.connect()
  let isBroken = true
  try {
    await session.query('begin')
    const state = (await session.query<{ state: Account }>(lock, [name])).rows[0]?.state
    if (state === undefined) throw new Error(`There is no row of ${name}`)
    state.balance += 1
    const { rows } = await session.query(write, [name, randomUUID(), state.balance, at, state, notice])
    if (rows.length === 0) throw new Error(`A new id of ${name} was taken for a repeat`)
    await session.query('commit')
    isBroken = false
  } finally {
    session.release(isBroken)
  }
}

async function openBank(bench: Bench, load: Load, synchronousCommit: 'on' | 'off'): Promise<Bank> {
  const pg: { Pool: new (options: object) => Pool } = createRequire(import.meta.url)('pg')
  const server = await startServer(postgresql)
  const poolOf = (max: number): Pool =>
    new pg.Pool({
      connectionString: `postgresql://postgres@${server.address}/postgres`,
      options: `-c synchronous_commit=${synchronousCommit}`,
      idleTimeoutMillis: 0,
      max,
    })
  const [pool, chores] = [poolOf(poolSizeOf(load)), poolOf(1)]
  await chores.query(schema)
  const names = Array.from({ length: shrunkAccounts(bench, load.entities) }, (_, index) => accountName(index))
  await chores.query('insert into accounts select unnest($1::text[]), $2', [names, newAccount()])
  // The clock of the ids stands still between rounds, so the table stays full.
  const idMs = load.hasDefaults ? 600_000 : idMsOf(bench)
  let [ranMs, resumedAt] = [0, 0]
  const now = (): number => ranMs + performance.now() - resumedAt
  const count = async (query: string): Promise<number> =>
    Number((await chores.query<{ total: string }>(query)).rows[0]?.total)
  return {
    deposit: (account) => deposit(pool, accountName(account), now()),
    forgetsBetweenRounds: false,
    async during(work) {
      resumedAt = performance.now()
      let isWorking = true
      const sweepAll = async (): Promise<void> => {
        while (isWorking) {
          await chores.query(sweep, [now() - idMs])
          await delay(idMsOf(bench) / 40)
        }
      }
      const stop = (): void => {
        isWorking = false
        ranMs = now()
        resumedAt = performance.now()
      }
      await Promise.all([work().finally(stop), sweepAll()])
      // Autovacuum would do this once a minute, in the round of another subject.
      await chores.query('vacuum analyze')
    },
    totals: async () => ({
      'The sum of the balances': await count("select sum((state->>'balance')::bigint) as total from accounts"),
      'The number of outbox rows': await count('select count(*) as total from outbox'),
    }),
    async close() {
      // The server may end a connection that the pool is still closing.
      for (const one of [pool, chores]) one.on('error', () => undefined)
      await Promise.all([pool.end(), chores.end()])
      await server.stop()
    },
  }
}

export function inPostgresql(load: Load, synchronousCommit: 'on' | 'off'): Subject {
  const pool = load.callers === 1 ? '' : `, ${load.callers} callers, pool of ${poolSizeOf(load)}`
  return {
    name: `PostgreSQL, synchronous_commit ${synchronousCommit}${pool}`,
    missing: () => missingServer(postgresql),
    open: async (bench) => await withCallers(bench, load, await openBank(bench, load, synchronousCommit)),
  }
}
