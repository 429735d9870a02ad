/**
 * The calls of each user that docs/operations/security.md lists. A use rejects with the first error that its client
 * reports.
 */
import { expect } from 'vitest'
import { Fleet, type FleetOptions, type Shard } from '../../../src/fleet/index.js'
import { storedState } from '../../../src/fleet/observe/stored-state.js'
import type { CoordinationClient, GuardedRecord, Leadership } from '../../../src/index.js'
import { isCoordinationError } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { eventually } from '../../support/eventually.js'
import { type Audit, topics } from './audit.js'
import { rightsOf } from './documented-acls.js'

type Use = (client: CoordinationClient, audit: Audit) => Promise<void>

export const record: GuardedRecord = { topic: topics.output, messages: [{ value: 'invoice' }] }

export const lead: Use = async (client, { names }) => {
  const leadership = await client.acquire(names.role)
  expect(await leadership.send(record)).toHaveLength(1)
  await leadership.transact((transaction) => transaction.send(record))
  await leadership.renew()
  await leadership.resign()
  await eventually(async () => expect(await client.describe(names.role)).toMatchObject({ state: 'vacant' }))
}

const leaderOf = (audit: Audit) => audit.client(undefined, { memberId: 'leader' }).acquire(audit.names.role)

/** Stops a loop after its first work, and rejects if that threw: `schedule` and `fleet.lead` would log the error and go on. */
async function firstRun<T>(
  loop: (work: (subject: T) => Promise<void>, options: { signal: AbortSignal }) => Promise<void>,
  work: (subject: T) => Promise<unknown>,
): Promise<void> {
  const stop = new AbortController()
  const runs: Promise<unknown>[] = []
  await loop(
    async (subject) => {
      runs.push(work(subject))
      await Promise.all(runs).finally(() => stop.abort())
    },
    { signal: stop.signal },
  )
  expect(await Promise.all(runs)).toHaveLength(1)
}

export async function countOnce(
  client: CoordinationClient,
  { names }: Audit,
  options: Pick<FleetOptions<undefined>, 'placement' | 'address'> = { placement: 'here' },
): Promise<Fleet<undefined, { count: number }>> {
  const durable = { initial: () => ({ count: 0 }), partitions: 1 }
  const fleet = new Fleet({ client, name: names.fleet, durable, ...options })
  await fleet.join()
  await using handle = await fleet.open('acme')
  expect(await handle.update((state) => ++state.count, { id: 'first' })).toBe(1)
  return fleet
}

/** A fleet that is owned by partition and has no member, so that its messages stay pending. */
export async function emptyInbox(audit: Audit): Promise<Fleet> {
  const client = audit.client()
  await client.prepareTopic({ durable: [audit.names.fleet], statePartitions: 1, placement: 'partition' })
  return audit.fleet(client)
}

export const uses: Readonly<Record<string, Use>> = {
  member: lead,

  async consumer(client, { names }) {
    const leadership = await client.acquire(names.role)
    const offsets = {
      consumerGroupId: names.group,
      topics: [{ topic: names.input, partitions: [{ partition: 0, offset: '1' }] }],
    }
    await leadership.transact((transaction) => transaction.sendOffsets(offsets))
    await leadership.send(record, { offsets })
  },

  async reader(client, { names }) {
    expect((await client.table(names.input)).size).toBe(1)
    const read: unknown[] = []
    for await (const { messages } of client.read(names.input, { until: 'end' })) read.push(messages)
    expect(read).not.toEqual([])
  },

  async job(client, { names }) {
    await firstRun<Leadership>(
      (work, options) => client.schedule(names.role, '* * * * * *', work, options),
      async (leadership) => {
        await leadership.send(record)
        await leadership.note('sent')
      },
    )
    expect(await client.runs(names.role)).toContainEqual(expect.objectContaining({ outcome: 'done' }))
  },

  async observer(client, audit) {
    const { role, token, term } = await leaderOf(audit)
    expect(await client.describe(role)).toMatchObject({ term })
    expect(await client.roles()).toContainEqual(expect.objectContaining({ role, term }))
    expect(await client.history(role)).toMatchObject([{ term }])
    expect((await client.watch(role).next()).value).toMatchObject({ term })
    await client.checkToken(role, token)
  },

  async 'job observer'(client, audit) {
    const leadership = await leaderOf(audit)
    await leadership.note('sent')
    expect(await client.describe(leadership.role, { notes: true })).toMatchObject({ note: { text: 'sent' } })
    expect(await client.runs(leadership.role)).toEqual([])
  },

  async operator(client, audit) {
    const leadership = await leaderOf(audit)
    await client.depose(leadership.role)
    expect(await audit.failure(leadership.send(record))).toMatchObject({ code: 'FENCED' })
  },

  async 'job operator'(client, audit) {
    const { role } = audit.names
    const stop = new AbortController()
    // The replica has no right on the operator's id.
    const replica = audit.client(await audit.userWith(rightsOf('job')))
    const scheduled = replica.schedule(role, '@yearly', async () => undefined, { signal: stop.signal })
    try {
      await eventually(async () => (await replica.runs(role)).length > 0)
      expect(await client.pause(role)).toEqual({ outcome: 'confirmed' })
      expect(await client.trigger(role)).toMatchObject({ outcome: 'begun' })
      expect(await client.resume(role)).toEqual({ outcome: 'confirmed' })
      expect(await client.runs(role)).toContainEqual(expect.objectContaining({ outcome: 'done' }))
    } finally {
      stop.abort()
      await scheduled
    }
  },

  async 'fleet member'(client, audit) {
    const fleet = audit.fleet(client)
    await fleet.join()
    {
      await using handle = await fleet.open('acme')
      expect(await handle.send(record)).toHaveLength(1)
    }
    await fleet.forget('acme')
    await fleet.leave()
    await eventually(async () => expect(await fleet.members()).toEqual([]))
  },

  async 'shard reader'(client, audit) {
    const { input, group } = audit.names
    await firstRun<Shard>(
      (work, options) => audit.fleet(client).lead('copies', 1, work, options),
      async (shard) => {
        for await (const { offsets } of shard.read(input, { groupId: group })) {
          expect((await shard.table(input)).size).toBe(1)
          return await shard.send(record, { offsets })
        }
        throw new Error('the shard read nothing')
      },
    )
  },

  async 'durable member'(client, audit) {
    await audit.client().prepareTopic({ durable: [audit.names.fleet], statePartitions: 1 })
    const fleet = await countOnce(client, audit)
    {
      await using handle = await fleet.open('acme')
      await handle.update((_, turn) => turn.send(record))
    }
    await fleet.forget('acme')
    await fleet.leave()
  },

  async 'state reader'(client, audit) {
    await countOnce(audit.client(), audit)
    expect(String((await storedState(client, audit.names.fleet, 'acme')).message?.value)).toBe('{"count":1}')
    expect(await audit.fleet(client).messages('acme')).toEqual({ total: 0, messages: [] })
  },

  async 'message sender'(client, audit) {
    const inbox = await emptyInbox(audit)
    const leadership = await client.acquire(audit.names.role)
    await leadership.send([record, audit.fleet(client).message('acme', 'hello')])
    const { messages } = await inbox.messages('acme')
    expect(messages).toMatchObject([{ body: 'hello', sender: audit.names.role }])
  },

  async 'message operator'(client, audit) {
    const inbox = await emptyInbox(audit)
    await (await leaderOf(audit)).send(inbox.message('acme', 'hello'))
    const [message] = (await inbox.messages('acme')).messages
    await audit.fleet(client).discard('acme', message?.id ?? '')
    expect((await inbox.messages('acme')).messages).toEqual([{ ...message, isDiscardRequested: true }])
  },

  async gateway(client, audit) {
    await audit.owner()
    const fleet = audit.fleet(client)
    expect(await (await fleet.fetch('acme', '/')).text()).toBe('owner')
    // A watch waits for the owner's lease, which a gateway reads in the background.
    await fleet.watch('acme').next()
    const logged = audit.emitted.errors.find((error) => isCoordinationError(error, 'UNAUTHORIZED'))
    if (logged !== undefined) throw logged
  },

  async 'fleet observer'(client, audit) {
    await audit.owner()
    const fleet = audit.fleet(client)
    const owned = { owner: 'owner' }
    expect(await fleet.members()).toMatchObject([{ memberId: 'owner' }])
    expect(await fleet.describe('acme')).toMatchObject(owned)
    expect(await fleet.entities()).toMatchObject({ entities: [owned] })
    expect(await fleet.history('acme')).toMatchObject([owned])
    expect((await fleet.watch('acme').next()).value).toMatchObject(owned)
    expect(await fleet.plan()).toEqual([])
  },

  async 'fleet operator'(client, audit) {
    await audit.owner()
    const fleet = audit.fleet(client)
    await fleet.setWeight('owner', 2)
    await fleet.members()
    await audit.fleet(audit.client(undefined, { memberId: 'second' })).join()
    await fleet.move('acme', { to: 'second' })
    await fleet.drain('owner')
    await eventually(async () =>
      expect(await fleet.members()).toMatchObject([{ state: 'draining', weight: 2 }, { owned: 1 }]),
    )
    await fleet.cancelDrain('owner')
  },

  async 'lease store'(client, { names }) {
    expect(await new LeaseStore({ client }).acquire(names.group, 0, 'me', 600_000)).toMatchObject({ owner: 'me' })
  },

  async installer(client, { names }) {
    expect(await client.prepareTopic({ fleet: true, notes: true })).toMatchObject({ topic: names.topic })
  },

  async 'durable installer'(client, { names }) {
    const { stateTopics } = await client.prepareTopic({ notes: true, durable: [names.fleet], statePartitions: 1 })
    expect(stateTopics).toMatchObject([{ partitions: 1 }])
  },
}
