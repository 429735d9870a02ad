/** Members of the fleet `wallets` whose entities note the bodies that they receive, on the cluster in memory. */
import { internalsOf, type MessageStats } from '../../../src/client/internals.js'
import type { EntityTurn } from '../../../src/fleet/index.js'
import type { Leadership } from '../../../src/index.js'
import { clock, newClient, values } from '../../support/memory.js'
import { type Pod, type PodOptions, stored, type Wallet } from '../durable/wallets.js'
import { member } from '../partitions/pods.js'

export type Receive = NonNullable<PodOptions['receive']>

/** Counts the message in the balance, and writes `NAME:BODY` to `orders`. */
export function note(state: Wallet, body: unknown, turn: EntityTurn): void {
  state.balance += 1
  turn.send({ topic: 'orders', messages: [{ value: `${turn.name}:${body}` }] })
}

export function receiving(memberId: string, options: PodOptions = {}): Promise<Pod> {
  return member(memberId, { receive: note, ...options })
}

export function sender(role = 'sender'): Promise<Leadership> {
  return clock.settle(newClient({ memberId: role }).acquire(role))
}

/** Moves the clock by `ms`, and returns the values that `note` has committed. */
export async function notesAfter(ms: number): Promise<readonly string[]> {
  await clock.advance(ms)
  return values()
}

export async function pendingKeys(): Promise<readonly string[]> {
  return [...(await stored()).keys()].filter((key) => /^\/[md]\//.test(key))
}

export function statsOf({ client }: Pod): MessageStats | undefined {
  return internalsOf(client).fleets()[0]?.messages
}
