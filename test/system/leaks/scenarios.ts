/** The work that is repeated. A scenario sets up what stays, and gives the function for one round. */
import assert from 'node:assert/strict'
import type { Runtime } from '../../../src/base/runtime.js'
import { sleep } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'

export interface Stage {
  /** Stays open for all rounds, and so does `other`. */
  readonly client: CoordinationClient
  readonly other: CoordinationClient
  readonly newClient: (memberId: string) => CoordinationClient
  readonly runtime: Runtime
  /** Shared by all calls, as a service's signal for its shutdown is. */
  readonly signal: AbortSignal
}

type Scenario = (stage: Stage) => Promise<(round: number) => Promise<void>>

const order = { topic: 'orders', messages: [{ key: 'acme', value: 'paid' }] }
const fleetOf = (client: CoordinationClient): Fleet<object> =>
  new Fleet({ client, name: 'tenants', idleMs: 0, start: () => ({}) })

async function leadOnce(client: CoordinationClient, signal: AbortSignal): Promise<void> {
  const leadership = await client.acquire('role', { signal })
  await leadership.send(order)
  assert.equal(await leadership.resign(), 'resigned')
}

async function untilVacant(fleet: Fleet<object>, entity: string, signal: AbortSignal): Promise<void> {
  for await (const { state } of fleet.watch(entity, { signal })) if (state === 'vacant') return
}

/** Lets work run in the background. Any end but the close of its client fails the process. */
function inBackground(work: Promise<unknown>): void {
  work.catch((error) => assert.equal(error.code, 'CLOSED', error))
}

async function drain(changes: AsyncIterable<unknown>): Promise<void> {
  for await (const change of changes) assert.ok(change)
}

export const scenarios: Readonly<Record<string, Scenario>> = {
  'acquire and resign':
    async ({ client, signal }) =>
    () =>
      leadOnce(client, signal),

  'open and close a client':
    async ({ newClient, signal }) =>
    async () => {
      await using client = newClient('passing')
      await client.acquire('role', { signal })
    },

  'open and close an entity': async ({ client, signal }) => {
    const fleet = fleetOf(client)
    await fleet.join({ signal })
    return async () => {
      await (await fleet.open('acme', { signal })).close()
      await untilVacant(fleet, 'acme', signal)
    }
  },

  'join and leave': async ({ client, other, signal }) => {
    await fleetOf(other).join({ signal })
    return async () => {
      const fleet = fleetOf(client)
      await fleet.join({ signal })
      await fleet.leave()
    }
  },

  'members with new ids': async ({ newClient, other, signal }) => {
    await fleetOf(other).join({ signal })
    return async (round) => {
      await using client = newClient(`pod-${round}`)
      await fleetOf(client).join({ signal })
    }
  },

  'entities with new names': async ({ client, other, runtime, signal }) => {
    const fleet = fleetOf(client)
    await fleet.join({ signal })
    inBackground(drain(fleetOf(other).watch(undefined, { signal })))
    return async (round) => {
      const entity = await fleet.open(`tenant-${round}`, { signal })
      await entity.send(order)
      await entity.close()
      await sleep(runtime, 1_000)
    }
  },

  'a minute of standby': async ({ client, other, runtime, signal }) => {
    const leadership = await other.acquire('role', { signal })
    inBackground(client.acquire('role', { signal }))
    inBackground(drain(client.watch('role', { signal })))
    for (const member of [other, client])
      inBackground(fleetOf(member).lead('shards', 1, (shard) => aborted(shard.signal)))
    return async () => {
      await sleep(runtime, 60_000)
      assert.equal(leadership.signal.aborted, false)
    }
  },

  'forget to close a client':
    async ({ newClient, signal }) =>
    async (round) => {
      const client = newClient(`pod-${round}`)
      await client.acquire(`role-${round}`)
      signal.addEventListener('abort', () => void client.close())
    },

  'keep 3 kB': async ({ client, signal }) => {
    const kept: string[] = []
    return async () => {
      await leadOnce(client, signal)
      kept.push(Buffer.alloc(1_500).toString('hex'))
    }
  },
}
