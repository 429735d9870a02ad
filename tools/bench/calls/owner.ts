/** The process that runs the deposits of `call-remote`. Each way changes a state of 1 kB once for an id, and returns the balance. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { Registry } from 'prom-client'
import { deferred } from '../../../src/base/deferred.js'
import { type Account, type DurableStage, largeAccount, longIdleMs, memberClientOn } from '../durable/accounts.js'
import { startDatabase } from '../durable/database.js'
import { loadEntities, loadMetrics } from '../measure.js'
import { obey } from '../remote.js'
import { requireRival } from '../rivals/packages.js'
import { allocatedBytes } from '../usage.js'

const schema = `
  create table ids (account text, id uuid, answer bigint, at timestamptz not null default now(), primary key (account, id));
  create function deposit(who text, key uuid, amount bigint) returns bigint language plpgsql as $$
  declare balance bigint;
  begin
    select answer into balance from ids where account = who and id = key;
    if found then return balance; end if;
    update accounts set state = jsonb_set(state, '{balance}', to_jsonb((state->>'balance')::bigint + amount))
      where name = who returning (state->>'balance')::bigint into balance;
    insert into ids values (who, key, balance);
    return balance;
  end $$`
const query = { name: 'deposit', text: 'select deposit($1, $2, $3)' }

/** BullMQ has no lock for each account, so the change is one script. */
const lua = `
  local state = cjson.decode(redis.call('get', KEYS[1]) or ARGV[2])
  state.balance = state.balance + ARGV[1]
  redis.call('set', KEYS[1], cjson.encode(state))
  return state.balance`

interface RestateContext {
  get(key: string): Promise<Account | null>
  set(key: string, state: Account): void
}

let close = async (): Promise<void> => {}

async function urlOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const commands = {
  async mandate(stage: DurableStage, secret: string): Promise<void> {
    const [client, { defineEntity }, { collectMetrics }] = await Promise.all([
      memberClientOn(stage),
      loadEntities(stage.library),
      loadMetrics(stage.library),
    ])
    collectMetrics({ client, registry: new Registry() })
    close = () => client.close()
    const methods = { deposit: (state: Account, amount: number) => (state.balance += amount) }
    await defineEntity({ name: stage.fleet, initial: () => largeAccount, methods }).serve({
      client,
      secret,
      idleMs: longIdleMs,
    })
  },
  async postgresql(accounts: number): Promise<string> {
    const database = await startDatabase({
      schema,
      accounts,
      state: largeAccount,
      synchronousCommit: 'on',
      poolSize: 32,
    })
    close = database.close
    return await urlOf(
      createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
        let body = ''
        request
          .on('data', (chunk) => (body += chunk))
          .on('end', () => {
            const values = [request.url?.slice(1), request.headers['idempotency-key'], JSON.parse(body)]
            void database.pool
              .query<{ deposit: string }>(query, values)
              .then(({ rows }) => response.end(rows[0]?.deposit))
          })
      }),
    )
  },
  async bullmq(port: number): Promise<void> {
    const [connection, initial] = [{ host: '127.0.0.1', port }, JSON.stringify(largeAccount)]
    const redis = new (requireRival('ioredis').Redis)({
      ...connection,
      enableAutoPipelining: true,
      scripts: { deposit: { numberOfKeys: 1, lua } },
    })
    const deposit = ({ name, data }: { name: string; data: number }) => redis.deposit(name, data, initial)
    await new (requireRival('bullmq').Worker)('deposits', deposit, { connection, concurrency: 256 }).waitUntilReady()
  },
  restate(): Promise<string> {
    process.env.RESTATE_LOGGING = 'ERROR'
    // The SDK needs this function of Node.js 22.
    if (!('withResolvers' in Promise)) Object.assign(Promise, { withResolvers: deferred })
    const { object, createEndpointHandler } = requireRival('@restatedev/restate-sdk')
    async function deposit(context: RestateContext, amount: number): Promise<number> {
      const state = (await context.get('state')) ?? { ...largeAccount }
      state.balance += amount
      context.set('state', state)
      return state.balance
    }
    return urlOf(
      createHttp2Server(createEndpointHandler({ services: [object({ name: 'accounts', handlers: { deposit } })] })),
    )
  },
  usage: (): { bytes: number } => ({ bytes: allocatedBytes() }),
  close: (): Promise<void> => close(),
}

export type Commands = typeof commands

await obey(commands)
