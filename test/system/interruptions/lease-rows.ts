/** The rows of the lease store. A process owns leases and sends heartbeats under its member id. */
import { expect } from 'vitest'
import { type HeldLease, LeaseStore } from '../../../src/leases/index.js'
import { pause } from '../../support/memory.js'
import { failoverMs, type Who, who } from './judges.js'
import type { Actor, Row, Start, Trial } from './row.js'

const ttlMs = 10_000
/** Longer than any trial, so a row that is gone was removed and has not expired. */
const hourMs = 3_600_000

const storeOf = ({ client }: Actor): LeaseStore => new LeaseStore({ client })

function storeRow(name: string, methods: readonly string[], trial: () => Trial): Row {
  return { name, covers: methods.map((method) => `LeaseStore.${method}`), withinMs: failoverMs, trial }
}

async function untilAcquired(store: LeaseStore, partition: number, owner: string): Promise<HeldLease> {
  for (;;) {
    const lease = await store.acquire('group', partition, owner, ttlMs)
    if (lease !== undefined) return lease
    await pause(1_000)
  }
}

/** The lease store, as another process sees it. */
async function seen(start: Start): Promise<{ owners: readonly string[]; nodes: readonly string[] }> {
  const store = storeOf(start('judge'))
  const owners = (await store.owners('group')).map(({ partition, owner }) => `${partition} ${owner}`)
  return { owners, nodes: (await store.members('service')).map(({ node, address }) => `${node} ${address}`) }
}

/** `work` runs in each process, and then the successor dies, because closing would remove its rows. */
function leaving(expected: () => object, work: (store: LeaseStore, actor: Actor) => Promise<unknown>): Trial {
  return {
    async operation(actor) {
      await work(storeOf(actor), actor)
      if (!actor.isFirst) actor.kill()
    },
    judge: async (start) => expect(await seen(start)).toEqual({ owners: [], nodes: [], ...expected() }),
  }
}

export const leaseRows: readonly Row[] = [
  storeRow('acquire takes the lease, with a greater epoch for another owner', ['acquire'], () => {
    const leases: Partial<Record<Who, HeldLease>> = {}
    return leaving(
      () => ({ owners: [`0 ${leases.successor?.owner}`] }),
      async (store, actor) => {
        const lease = await untilAcquired(store, 0, actor.memberId)
        leases[who(actor)] = lease
        const { first } = leases
        if (first !== undefined && first.owner !== lease.owner) expect(lease.epoch).toBeGreaterThan(first.epoch)
      },
    )
  }),
  storeRow('renew extends every lease and keeps its epoch', ['renew'], () => {
    let owner = ''
    return leaving(
      () => ({ owners: [`0 ${owner}`, `1 ${owner}`] }),
      async (store, actor) => {
        owner = actor.memberId
        const held = await actor.uncut(() => Promise.all([0, 1].map((one) => untilAcquired(store, one, owner))))
        const renewed = await store.renew('group', [0, 1], owner, 2 * ttlMs)
        expect(renewed.map(({ epoch }) => epoch)).toEqual(held.map(({ epoch }) => epoch))
        if (!actor.isFirst) await pause(ttlMs + 1_000)
      },
    )
  }),
  storeRow('release frees the lease', ['release'], () =>
    leaving(Object, async (store, actor) => {
      if (actor.isFirst) await actor.uncut(() => store.acquire('group', 0, 'owner', hourMs))
      await store.release('group', 0, 'owner')
    }),
  ),
  storeRow('heartbeat registers the node', ['heartbeat'], () =>
    leaving(
      () => ({ nodes: ['node successor'] }),
      (store, actor) => store.heartbeat('service', 'node', who(actor), hourMs),
    ),
  ),
  storeRow('leave removes the node', ['leave'], () =>
    leaving(Object, async (store, actor) => {
      if (actor.isFirst) await actor.uncut(() => store.heartbeat('service', 'node', 'address', hourMs))
      await store.leave('service', 'node')
    }),
  ),
  storeRow('close removes the leases and nodes of its store', ['close', 'asyncDispose'], () =>
    leaving(Object, async (opened, actor) => {
      await using store = opened
      await actor.uncut(async () => {
        expect(await store.acquire('group', 0, 'owner', hourMs)).toBeDefined()
        await store.heartbeat('service', 'node', 'address', hourMs)
      })
    }),
  ),
]
