/** Uses what `../write/fleets.ts` has written. */
import { expect } from 'vitest'
import { type DurableOptions, Fleet } from '../../../../src/fleet/index.js'
import { eventually } from '../../../support/eventually.js'
import { longestMs } from '../frozen-data.js'
import type { Account, Inbox } from '../write/fleets.js'
import { type Reader, type Source, valuesToEnd } from './reader.js'

/** The committed state of each entity. */
export async function statesOf(fleet: {
  stored(): AsyncIterable<{ readonly name: string; readonly state: unknown }>
}): Promise<Record<string, unknown>> {
  const states: Record<string, unknown> = {}
  for await (const { name, state } of fleet.stored()) states[name] = state
  return states
}

export async function openOwners(reader: Reader): Promise<void> {
  const fleet = new Fleet({
    client: reader.client,
    name: reader.name('owners'),
    placement: 'here',
    forgetAfterMs: Number.POSITIVE_INFINITY,
    start: (_entity, last) => ({ last }),
  })
  const died = { memberId: reader.name('died'), address: 'http://died.example:3000', version: reader.version }
  expect(await fleet.members()).toContainEqual(expect.objectContaining(died))
  await fleet.join()
  const ends = { left: { isClean: true, note: `checkpoint of ${reader.version}` }, died: { isClean: false } }
  for (const [entity, end] of Object.entries(ends)) {
    const term = BigInt(reader.fact(`${entity} term`))
    expect(await fleet.history(entity)).toMatchObject([{ owner: reader.name(entity), term }])
    await using handle = await eventually(() => fleet.open(entity))
    expect(handle.state.last).toEqual({ memberId: reader.name(entity), ...end })
    expect(handle.term).toBeGreaterThan(term)
  }
}

export async function openShards(reader: Reader): Promise<void> {
  const sets = ['shard-offsets']
  if (reader.stores('positions')) {
    await reader.deleteGroup(reader.name('shard-positions'))
    sets.push('shard-positions')
  }
  const fleet = new Fleet({ client: reader.client, name: reader.name('shards') })
  for (const set of sets) {
    const { term, values } = await new Promise<{ term: bigint; values: readonly string[] }>((resolve, reject) => {
      const leading = fleet.lead(set, 1, async (shard) => {
        const batches = shard.read(reader.name('shard-input'), { groupId: reader.name(set), from: 'earliest' })
        resolve({ term: shard.term, values: await valuesToEnd(batches) })
        if (!shard.signal.aborted) await new Promise((ended) => shard.signal.addEventListener('abort', ended))
      })
      leading.catch(reject)
    })
    expect(values, set).toEqual(['d', 'e'])
    expect(term).toBeGreaterThan(BigInt(reader.fact(`${set} term`)))
  }
}

export async function openAccounts(reader: Reader, placement: 'load' | 'partition', source: Source): Promise<void> {
  const step = (text: string) => (state: Account) => ({ ...state, trail: [...state.trail, text] })
  const durable: DurableOptions<Account> = {
    initial: () => ({ balance: 0, trail: [] }),
    idMs: longestMs,
    migrations: [step('first'), step('second')],
  }
  const name = await reader.fleetFrom(source, `accounts-${placement}`)
  const fleet = new Fleet({ client: reader.client, name, placement, durable })
  await fleet.join()
  const bob = reader.stores('shapes') && { bob: { balance: 42, trail: ['first, by the release', 'second'] } }
  expect(await statesOf(fleet)).toEqual({ ann: { balance: 65, trail: ['first', 'second'] }, ...bob })

  await using ann = await eventually(() => fleet.open('ann'))
  const debit = (state: Account): unknown => --state.balance
  // Ids of the past have expired, or will.
  if (reader.era === 'future') {
    expect(await ann.update(debit, { id: 'long' })).toBe('90'.padEnd(600, '.'))
    expect(await ann.update(debit, { id: 'short' })).toBe(70)
    expect(await ann.update(debit, { id: 'printed', fingerprint: 'debit 5' })).toBe(65)
    if (reader.stores('fingerprints')) {
      const reuse = ann.update(debit, { id: 'printed', fingerprint: 'debit 6' })
      await expect(reuse).rejects.toMatchObject({ code: 'CONFIG', option: 'fingerprint' })
    }
  }
  expect(await ann.update(debit, { id: 'new' })).toBe(64)
  if (bob) {
    await using handle = await eventually(() => fleet.open('bob'))
    expect(await handle.update(debit)).toBe(41)
  }
  expect(await statesOf(fleet)).toEqual({
    ann: { balance: 64, trail: ['first', 'second'] },
    ...(bob && { bob: { ...bob.bob, balance: 41 } }),
  })
}

export async function openInboxes(reader: Reader, source: Source): Promise<void> {
  const durable: DurableOptions<Inbox, string> = {
    initial: () => ({ seen: [] }),
    receive: (state, body, { attempt }) => void state.seen.push(attempt === 1 ? body : `${body}, attempt ${attempt}`),
  }
  const name = await reader.fleetFrom(source, 'inboxes')
  const fleet = new Fleet({ client: reader.client, name, placement: 'partition', durable })
  const pending = async (entity: string) => (await fleet.messages(entity)).messages
  const hasAttempts = reader.stores(source === 'its topic' ? 'attempts' : 'attemptsInBackups')
  const attempts = hasAttempts ? Number(reader.fact('attempts')) : 0
  const failure = { attempts, error: 'fetch failed', ...(reader.stores('reasons') && { reason: 'read ECONNRESET' }) }
  expect(await pending('bob')).toMatchObject([{ body: 'failing', ...(attempts > 0 && failure) }])

  await fleet.join()
  const hasTimers = reader.stores('namedTimers')
  await eventually(async () => {
    const counts = await Promise.all(['ann', 'bob', 'cy', 'di'].map(async (entity) => (await pending(entity)).length))
    expect(counts).toEqual([0, 0, 1, hasTimers ? 1 : 0])
  })
  expect(await statesOf(fleet)).toEqual({
    ann: { seen: ['received'] },
    bob: { seen: [attempts === 0 ? 'failing' : `failing, attempt ${attempts + 1}`] },
    cy: { seen: ['first', 'zweite ✉', 'delayed'] },
    ...(hasTimers && { di: { seen: ['rang'] } }),
  })
  // An import stores the delay that is left, which counts from a slightly later append.
  const dueAt = Number(reader.fact('message due at'))
  const due = source === 'its topic' ? dueAt : expect.closeTo(dueAt, -6)
  expect(await pending('cy')).toMatchObject([{ body: 'in decades', dueAt: due }])
  if (hasTimers) expect(await pending('di')).toMatchObject([{ name: 'far', dueAt: Date.UTC(2120, 0) }])
}
