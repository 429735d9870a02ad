/** Transfers in PostgreSQL: one transaction with two row locks in the order of the names, and a row for the id. */
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { missingServer, postgresql } from '../../../test/support/servers.js'
import { type Account, largeAccount } from '../durable/accounts.js'
import { inTransaction, type Pool, startDatabase } from '../durable/database.js'
import type { Bench, Subject } from '../measure.js'
import { type Feed, type Ledger, type Transfer, withFeed } from './feed.js'

type Booker = (pool: Pool, id: string, from: string, transfer: Transfer) => Promise<unknown>

const poolSize = 32

const schema = `
  create table transfers (id text primary key);
  create function transfer(fresh text, debited text, credited text, amount int) returns void language plpgsql as $$
  begin
    insert into transfers values (fresh) on conflict do nothing;
    if not found then return; end if;
    perform from accounts where name in (debited, credited) order by name for update;
    update accounts
      set state = jsonb_set(state, '{balance}', to_jsonb((state->>'balance')::int + case name when debited then -amount else amount end))
      where name in (debited, credited);
  end $$`

const lock = { name: 'lock', text: 'select name, state from accounts where name in ($1, $2) order by name for update' }
/** One round trip for the three writes. It writes nothing if the id is known. */
const write = {
  name: 'write',
  text: `
    with fresh as (insert into transfers values ($1) on conflict do nothing returning id)
    update accounts set state = case name when $2 then $4::jsonb else $5::jsonb end from fresh where name in ($2, $3)`,
}
const call = { name: 'call', text: 'select transfer($1, $2, $3, $4)' }

const inClient: Booker = (pool, id, from, { to, amount }) =>
  inTransaction(pool, async (session) => {
    const { rows } = await session.query<{ name: string; state: Account }>(lock, [from, to])
    const [debited, credited] = [from, to].map((wanted) => rows.find(({ name }) => name === wanted)?.state)
    if (debited === undefined || credited === undefined) throw new Error(`There is no row of ${from} or ${to}`)
    debited.balance -= amount
    credited.balance += amount
    await session.query(write, [id, from, to, debited, credited])
  })

const inServer: Booker = (pool, id, from, { to, amount }) => pool.query(call, [id, from, to, amount])

/** It commits no offsets, and keeps no order among the transfers of a batch. Both spare it work. */
async function openLedger({ brokers }: Bench, { topic, accounts }: Feed, book: Booker): Promise<Ledger> {
  const { pool, chores, close } = await startDatabase({
    schema,
    accounts,
    state: largeAccount,
    poolSize,
    synchronousCommit: 'on',
  })
  await chores.query('analyze')
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  const batches = client.read(topic)[Symbol.asyncIterator]()
  let committed = 0
  return {
    opening: 0,
    async credited(count) {
      while (committed < count) {
        const next = await batches.next()
        if (next.done) throw new Error(`The topic ended after ${committed} of ${count} transfers`)
        const { partition, messages } = next.value
        await Promise.all(
          messages.map(({ offset, key, value }) =>
            book(pool, `${partition}:${offset}`, String(key), JSON.parse(String(value))),
          ),
        )
        committed += messages.length
      }
    },
    // Autovacuum would do this once a minute, in the round of another subject.
    tidy: () => chores.query('vacuum analyze'),
    async balances() {
      const query = "select name, (state->>'balance')::int as balance from accounts"
      const { rows } = await chores.query<{ name: string; balance: number }>(query)
      return new Map(rows.map(({ name, balance }) => [name, balance]))
    },
    close: () => Promise.all([client.close(), close()]),
  }
}

function booking(how: string, book: Booker): Subject {
  return {
    name: `PostgreSQL, synchronous_commit on, pool of ${poolSize}, ${how}`,
    missing: () => missingServer(postgresql),
    open: (bench) => withFeed(bench, (feed) => openLedger(bench, feed, book)),
  }
}

export const inPostgresql: readonly Subject[] = [
  booking('four statements', inClient),
  booking('one call of a stored function', inServer),
]
