/** The accounts in PostgreSQL: one transaction with a row lock, an id row and an outbox row. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { missingServer, postgresql } from '../../../test/support/servers.js'
import type { Bench, Subject } from '../measure.js'
import { type Account, accountName, idMsOf, notice, shrunkAccounts } from './accounts.js'
import { type Bank, type Load, withCallers } from './callers.js'
import { inTransaction, type Pool, startDatabase } from './database.js'

const schema = `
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

function deposit(pool: Pool, name: string, at: number): Promise<void> {
  return inTransaction(pool, async (session) => {
    const state = (await session.query<{ state: Account }>(lock, [name])).rows[0]?.state
    if (state === undefined) throw new Error(`There is no row of ${name}`)
    state.balance += 1
    const { rows } = await session.query(write, [name, randomUUID(), state.balance, at, state, notice])
    if (rows.length === 0) throw new Error(`A new id of ${name} was taken for a repeat`)
  })
}

async function openBank(bench: Bench, load: Load, synchronousCommit: 'on' | 'off'): Promise<Bank> {
  const { pool, chores, close } = await startDatabase({
    schema,
    synchronousCommit,
    poolSize: poolSizeOf(load),
    accounts: shrunkAccounts(bench, load.entities),
  })
  // The clock of the ids stands still between rounds, so the table stays full.
  const idMs = idMsOf(bench)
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
          await delay(idMs / 40)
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
    close,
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
