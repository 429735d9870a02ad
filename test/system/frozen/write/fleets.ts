/** Writes with the `Fleet` API: owners, shards, states, ids, messages and timers. */
import type { EntityTurn, Fleet, Updatable, UpdateOptions } from '../../../../src/fleet/index.js'
import { longestMs } from '../frozen-data.js'
import { forEver, until, type Writer, withInput } from './writer.js'

export interface Account {
  balance: number
  /** The migrations that the state has been through. */
  trail: string[]
}

export interface Inbox {
  seen: string[]
}

/** Just below the longest `afterMs`. */
export const decadesMs: number = 29 * 365 * 86_400_000

async function update<State>(
  fleet: { open(entity: string): Promise<Updatable<State> & { close(): Promise<void> }> },
  entity: string,
  change: (state: State, turn: EntityTurn) => unknown,
  options: UpdateOptions = {},
): Promise<void> {
  const handle = await until(() => fleet.open(entity))
  await handle.update(change, options)
  await handle.close()
}

/** The owner of one entity leaves with a checkpoint, and the owner of the other dies. */
export async function writeOwners(writer: Writer): Promise<void> {
  for (const entity of ['left', 'died']) {
    const fleet = new writer.library.Fleet({
      client: writer.client(entity),
      name: writer.name('owners'),
      placement: 'here',
      address: `http://${entity}.example:3000`,
      version: writer.version,
      idleMs: 600_000,
      finish: () => `checkpoint of ${writer.version}`,
    })
    await fleet.join()
    const handle = await until(() => fleet.open(entity))
    writer.report(`${entity} term`, handle.term)
    await handle.close()
    if (entity === 'left') await fleet.leave()
  }
}

/** Two sets of one shard have read a, b and c. The test deletes Kafka's offsets of the second. */
export function writeShards(writer: Writer): Promise<void> {
  const topic = writer.name('shard-input')
  const fleet = new writer.library.Fleet({ client: writer.client('sharder'), name: writer.name('shards') })
  const consume = (set: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const leading = fleet.lead(set, 1, async (shard) => {
        for await (const { messages, offsets } of shard.read(topic, { groupId: writer.name(set) })) {
          await shard.send([], { offsets })
          if (String(messages.at(-1)?.value) === 'c') break
        }
        writer.report(`${set} term`, shard.term)
        resolve()
        await forEver()
      })
      leading.catch(reject)
    })
  return withInput(writer, topic, () => Promise.all(['shard-offsets', 'shard-positions'].map(consume)))
}

/** Ann has three ids, and Eve is forgotten. Bob is written after a migration, if the release has those. */
export async function writeAccounts(writer: Writer, placement: 'load' | 'partition'): Promise<void> {
  async function join(member: string, more: object): Promise<Fleet<undefined, Account, string>> {
    const fleet = new writer.library.Fleet<undefined, Account, string>({
      client: writer.client(`${member}-${placement}`),
      name: writer.name(`accounts-${placement}`),
      placement,
      durable: { initial: () => ({ balance: 100, trail: [] }), partitions: 2, idMs: longestMs, ...more },
    })
    await fleet.join()
    return fleet
  }
  const debit = (amount: number) => (state: Account) => (state.balance -= amount)
  let fleet = await join('unshaped', {})
  // A long result moves the ids from the state's header into a record of their own.
  await update(fleet, 'ann', (state) => String(debit(10)(state)).padEnd(600, '.'), { id: 'long' })
  await update(fleet, 'ann', debit(20), { id: 'short' })
  await update(fleet, 'ann', debit(5), {
    id: 'printed',
    ...(writer.stores('fingerprints') && { fingerprint: 'debit 5' }),
  })
  await update(fleet, 'eve', debit(1))
  await fleet.forget('eve')
  if (writer.stores('shapes')) {
    await fleet.leave()
    fleet = await join('shaped', { migrations: [(state: Account) => ({ ...state, trail: ['first, by the release'] })] })
    await update(fleet, 'bob', (state) => Object.assign(state, { balance: 42, trail: ['first, by the release'] }))
  }
  // A transaction that a death left open would time out only in a century.
  if (writer.era === 'future') await fleet.leave()
}

/** Ann has received a message, and Bob's keeps failing. The messages of Cy and the timers of Di are pending. */
export async function writeInboxes(writer: Writer): Promise<void> {
  const name = writer.name('inboxes')
  async function join(member: string, more: object) {
    const client = writer.client(member)
    const durable = { initial: () => ({ seen: [] }), partitions: 2, ...more }
    const fleet = new writer.library.Fleet<undefined, Inbox, string>({ client, name, placement: 'partition', durable })
    await fleet.join()
    return { client, fleet }
  }
  const pending = async (entity: string) => (await fleet.messages(entity)).messages
  const receive = (state: Inbox, body: string): void => {
    if (body === 'failing') throw new Error('fetch failed', { cause: new Error('read ECONNRESET') })
    state.seen.push(body)
  }
  let { client, fleet } = await join('receiver', { receive })
  await update(fleet, 'ann', (_state, turn) => turn.send(fleet.message('ann', 'received')))
  await until(async () => (await pending('ann')).length === 0)
  if (writer.stores('watermarks')) {
    for await (const { messages } of client.read(`__coordination_fleet-${name}`, { from: 'earliest' }))
      if (messages.some(({ key }) => String(key) === '/received')) break
  }
  await update(fleet, 'ann', (_state, turn) => turn.send(fleet.message('bob', 'failing')))
  if (writer.stores('attempts')) await until(async () => ((await pending('bob'))[0]?.attempts ?? 0) >= 2)
  await fleet.leave()

  // Without `receive`, all stays pending.
  ;({ fleet } = await join('deaf', {}))
  await update(fleet, 'ann', (_state, turn) => {
    turn.send(fleet.message('cy', 'first'))
    turn.send(fleet.message('cy', 'zweite ✉'))
    turn.send(fleet.message('cy', 'delayed', { afterMs: 1_000 }))
    turn.send(fleet.message('cy', 'in decades', { afterMs: decadesMs }))
  })
  writer.report('message due at', (await pending('cy')).at(-1)?.dueAt)
  if (writer.stores('attempts')) writer.report('attempts', (await pending('bob'))[0]?.attempts)
  if (!writer.stores('namedTimers')) return
  await update(fleet, 'di', (_state, turn) => {
    turn.setTimer('overdue', 'rang', { at: Date.UTC(2020, 0) })
    turn.setTimer('far', 'rang too early', { at: Date.UTC(2120, 0) })
  })
}
