/** The parts of the library, each as a small program that uses only the public API. */
import { once } from 'node:events'
import { expect } from 'vitest'
import { defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { Fleet, type Shard } from '../../../src/fleet/index.js'
import type { CoordinationClient, GuardedRecord, Leadership } from '../../../src/index.js'
import { parseCron } from '../../../src/jobs/cron.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { write } from '../../support/input-topic.js'
import { pause, values } from '../../support/memory.js'

export interface Program {
  /** The long-running call that stands for the part. A part without one has no way to reject. */
  run?(): Promise<unknown>
  /** Gives the program work, which leaves `tag` behind. Rejects if a single call does. */
  ask(tag: string): Promise<unknown> | undefined
  /** What the work for `tag` must leave behind. Default: the tag. */
  results?(tag: string): readonly string[]
  /** What the work has left behind. Default: the committed values of the topic `out`. */
  seen?(): readonly string[]
  health?(): { readonly isHealthy: boolean; readonly problem?: string | undefined }
}

/** `other` starts another process, whose user keeps every ACL. */
export type Part = (client: CoordinationClient, other: () => CoordinationClient) => Program | Promise<Program>

const replicatedMs = 10
const cron = '*/3 * * * * *'
// This loads the parser now, because a virtual clock does not wait for an `import()`.
await parseCron(cron)

const output = (value: string): GuardedRecord => ({ topic: 'out', messages: [{ value }] })
const input = (tag: string): undefined => void write(0, [tag])

async function copy(owner: Leadership | Shard): Promise<void> {
  for await (const { messages, offsets } of owner.read('in', { groupId: 'copies', from: 'earliest' })) {
    await owner.send({ topic: 'out', messages: messages.map(({ value }) => ({ value })) }, { offsets })
  }
}

const Ledgers = defineEntity({
  name: 'ledgers',
  partitions: 2,
  initial: () => ({ count: 0 }),
  methods: {
    add(state, entry: string, turn): void {
      state.count += 1
      turn.send(output(entry))
    },
    plan(_state, tag: string, turn: MethodTurn): void {
      turn.send(output(`call ${tag}`))
      turn.send(Ledgers.message('bob').add(`message ${tag}`))
      turn.setTimer(tag, Ledgers.timer.add(`timer ${tag}`), { afterMs: 1_000 })
    },
  },
})

/** These entities lie in both partitions. */
const names = ['alice', 'bob', 'carol']
const forEach = (tag: string): readonly string[] => names.map((name) => `${name} ${tag}`)
const planned = (tag: string): readonly string[] =>
  forEach(tag).flatMap((one) => ['call', 'message', 'timer'].map((kind) => `${kind} ${one}`))

function calling(ledgers: ReturnType<typeof Ledgers.connect>): Program {
  return {
    ask: (tag) => Promise.all(names.map((name) => ledgers.get(name).plan(`${name} ${tag}`))),
    results: planned,
    health: () => ledgers.fleet.health(),
  }
}

const role: Part = (client) => {
  let current: Leadership | undefined
  return {
    run: () =>
      client.lead('role', async (leadership) => {
        current = leadership
        await once(leadership.signal, 'abort')
      }),
    async ask(tag) {
      input(tag)
      await pause(replicatedMs)
      if (current === undefined) throw new Error('this process has never led')
      // The caller of `ask` gets the error, so a later note may pass this write.
      const options = { note: tag, skipIf: () => true }
      const [table] = await Promise.all([current.table('in'), current.send(output(tag), options)])
      expect(table.has(tag)).toBe(true)
      expect(await current.lastNote()).toMatchObject({ text: tag })
    },
  }
}

const relay: Part = (client) => ({ run: () => client.lead('role', copy, { onError: 'retry' }), ask: input })

const job: Part = (client) => {
  let latest = ''
  return {
    run: () => client.schedule('role', cron, async (leadership) => void (await leadership.send(output(latest)))),
    ask(tag) {
      latest = tag
    },
  }
}

const read: Part = (client) => {
  const seen: string[] = []
  return {
    async run() {
      for await (const { messages } of client.read('in', { from: 'earliest' })) {
        seen.push(...messages.map(({ value }) => String(value)))
      }
    },
    async ask(tag) {
      input(tag)
      await pause(replicatedMs)
      expect((await client.table('in')).has(tag)).toBe(true)
    },
    seen: () => seen,
  }
}

const watch: Part = (client, other) => {
  const seen: string[] = []
  const leader = other()
  return {
    async run() {
      for await (const { note } of client.watch('role', { notes: true })) seen.push(note?.text ?? '')
    },
    async ask(tag) {
      await leader.lead('role', (leadership) => leadership.note(tag).then(() => true))
      expect(await client.describe('role', { notes: true })).toMatchObject({ note: { text: tag } })
    },
    seen: () => seen,
  }
}

const fleetWatch: Part = async (client, other) => {
  const owner = new Fleet({ client: other(), name: 'tenants', idleMs: 500 })
  await owner.join()
  const fleet = new Fleet({ client, name: 'tenants' })
  const terms = new Map<string, bigint>()
  let watched = -1n
  return {
    async run() {
      for await (const { term } of fleet.watch('alice')) watched = term ?? watched
    },
    async ask(tag) {
      await using alice = await owner.open('alice')
      terms.set(tag, alice.term)
      expect(await fleet.members()).toMatchObject([{ state: 'live' }])
    },
    seen: () => [...terms].filter(([, term]) => term <= watched).map(([tag]) => tag),
  }
}

const leaseStore: Part = (client) => {
  const store = new LeaseStore({ client })
  const node = client.memberId
  const seen: string[] = []
  const ttlMs = 4_000
  return {
    async ask(tag) {
      await store.heartbeat('shop', node, tag, 2 * ttlMs)
      const lease = await store.acquire('billing', 0, node, ttlMs)
      if (lease === undefined) throw new Error('another node has the lease')
      await store.renew('billing', [0], node, 2 * ttlMs)
      await pause(ttlMs + 500)
      expect(lease.signal.aborted).toBe(false)
      expect(await store.owners('billing')).toMatchObject([{ owner: node }])
      seen.push(...(await store.members('shop')).map(({ address }) => address))
    },
    seen: () => seen,
    health: () => store.health(),
  }
}

const shards: Part = (client) => {
  const fleet = new Fleet({ client, name: 'workers' })
  return { run: () => fleet.lead('copies', 1, copy), ask: input, health: () => fleet.health() }
}

/** Entities that are claimed one by one, where those of a definition are owned by partition. */
const claims: Part = async (client) => {
  const durable = { initial: () => ({ count: 0 }), partitions: 2 }
  const fleet = new Fleet({ client, name: 'ledgers', idleMs: 1_000, durable })
  await fleet.join()
  const update = async (name: string, entry: string): Promise<void> => {
    await using entity = await fleet.open(name)
    await entity.update((state, turn) => {
      state.count += 1
      turn.send(output(entry))
    })
  }
  return {
    ask: (tag) => Promise.all(names.map((name) => update(name, `${name} ${tag}`))),
    results: forEach,
    health: () => fleet.health(),
  }
}

const entities: Part = async (client) => calling(await Ledgers.serve({ client }))

const gateway: Part = async (client, other) => {
  await Ledgers.serve({ client: other() })
  const ledgers = Ledgers.connect({ client })
  const calls = calling(ledgers)
  // A call checks the owner's lease only after a failure, but `members` always does.
  return { ...calls, ask: (tag) => Promise.all([calls.ask(tag), ledgers.fleet.members()]) }
}

const feed: Part = async (client) => {
  const ledgers = await Ledgers.serve({ client })
  return {
    run: () =>
      ledgers.feed('in', ({ value }) => names.map((name) => Ledgers.message(name).add(`${name} ${value}`)), {
        from: 'earliest',
      }),
    ask: input,
    results: forEach,
    health: () => ledgers.fleet.health(),
  }
}

export type PartName =
  | 'role'
  | 'relay'
  | 'job'
  | 'read'
  | 'watch'
  | 'fleetWatch'
  | 'leaseStore'
  | 'shards'
  | 'claims'
  | 'entities'
  | 'gateway'
  | 'feed'

export const parts: Record<PartName, Part> = {
  role,
  relay,
  job,
  read,
  watch,
  fleetWatch,
  leaseStore,
  shards,
  claims,
  entities,
  gateway,
  feed,
}

export function isDone(program: Program, tag: string): boolean {
  const seen = program.seen?.() ?? values('out')
  return (program.results?.(tag) ?? [tag]).every((result) => seen.includes(result))
}
