/** Members of the durable fleet `wallets` on the cluster in memory. */
import type { DurableEntity, DurableOptions, EntityTurn, FleetOptions } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import { withoutCanaries } from '../../support/canaries.js'
import { clock, cluster, watchedClient } from '../../support/memory.js'

export interface Wallet {
  balance: number
  more?: unknown
}

export interface Pod {
  readonly client: CoordinationClient
  readonly fleet: Fleet<undefined, Wallet>
  readonly warnings: readonly string[]
}

export const stateTopic = '__coordination_fleet-wallets'
export const partitions = 2

export interface PodOptions extends Partial<DurableOptions<Wallet>> {
  readonly fleet?: Partial<FleetOptions<undefined, Wallet>>
  readonly client?: Partial<ClientOptions>
}

/** A process that has not joined yet. */
export function pod(memberId: string, { fleet: ofFleet, client: ofClient, ...durable }: PodOptions = {}): Pod {
  const { client, warnings } = watchedClient({ memberId, ...ofClient })
  const fleet = new Fleet<undefined, Wallet>({
    client,
    name: 'wallets',
    placement: 'here',
    durable: { initial: () => ({ balance: 100 }), partitions, ...durable },
    ...ofFleet,
  })
  return { client, fleet, warnings }
}

export async function joined(memberId: string, options?: PodOptions): Promise<Pod> {
  const made = pod(memberId, options)
  await clock.settle(made.fleet.join())
  return made
}

export function wallet({ fleet }: Pod, name = 'acme'): Promise<DurableEntity<Wallet>> {
  return clock.settle(fleet.open(name))
}

export function debit(amount: number, topic = 'orders'): (state: Wallet, turn: EntityTurn) => number {
  return (state, turn) => {
    if (state.balance < amount) throw new Error('Not enough money')
    state.balance -= amount
    turn.send({ topic, messages: [{ value: String(amount) }] })
    return state.balance
  }
}

export function balanceOf(entity: DurableEntity<Wallet>): Promise<number> {
  return clock.settle(entity.update(({ balance }) => balance))
}

/** The balance that a new member reads, after `last` has left. */
export async function balanceAfter(last: Pod, options?: PodOptions): Promise<number> {
  await clock.settle(last.client.close())
  return await balanceOf(await wallet(await joined('successor', options)))
}

/** Each call's answer, or the code or else the message of its error. */
export async function outcomes(calls: readonly Promise<unknown>[]): Promise<unknown[]> {
  const settled = await clock.settle(Promise.allSettled(calls))
  return settled.map((one) => (one.status === 'fulfilled' ? one.value : (one.reason.code ?? one.reason.message)))
}

/** The newest committed value of each key that compaction would keep. */
export async function stored(): Promise<ReadonlyMap<string, string>> {
  await clock.advance(50)
  const newest = new Map<string, string>()
  for (const { key, value } of withoutCanaries(cluster.committed(stateTopic))) {
    if (value === null) newest.delete(String(key))
    else newest.set(String(key), String(value))
  }
  newest.delete('/partitions')
  return newest
}

export function partitionOf(name: string): number {
  return keyPartition(Buffer.from(name), partitions)
}

/** Writes as another producer would. */
export async function overwrite(
  key: string,
  value: string | Buffer | null,
  partition: number = partitionOf(key),
): Promise<void> {
  const record = {
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    headers: [],
    timestamp: 0n,
  }
  cluster.append(stateTopic, partition, { records: [record] })
  await clock.advance(50)
}
