/** The definition `accounts`, and its members and callers on the cluster in memory. */
import { beforeEach } from 'vitest'
import {
  defineEntity,
  type Entities,
  type EntityDefinition,
  type EntityInbox,
  type MethodTurn,
  type ServeOptions,
} from '../../src/entities/index.js'
import type { ClientOptions } from '../../src/index.js'
import { MemoryNetwork } from '../../src/testing/memory-network.js'
import { clock, useCluster, type WatchedClient, watchedClient, withOrders } from '../support/memory.js'

export interface Wallet {
  balance: number
}

type Script = (state: Wallet, turn: MethodTurn) => unknown
type WalletMethods = {
  deposit(state: Wallet, amount: number): number
  withdraw(state: Wallet, amount: number): number
  echo(state: Wallet, value: unknown): unknown
  run(state: Wallet, script: number, turn: MethodTurn): unknown
}
type WalletReads = {
  balance(state: Wallet): number
  inbox(state: Wallet, input: undefined, inbox: EntityInbox): EntityInbox
  spoil(state: Wallet): number
}
export type Accounts = Entities<Wallet, WalletMethods, WalletReads>

export const stateTopic = '__coordination_fleet-accounts'
export const leaseMs = 6_000
export const idMs = 120_000
export let network: MemoryNetwork
const scripts: Script[] = []

/** Returns the input with which the method `run` runs this function. */
export const script = (one: Script): number => scripts.push(one) - 1

export const methods: WalletMethods = {
  deposit: (state, amount) => (state.balance += amount),
  withdraw(state, amount) {
    state.balance -= amount
    if (state.balance < 0) throw Object.assign(new RangeError('Not enough money'), { code: 'POOR' })
    return state.balance
  },
  echo: (_state, value) => value,
  run: (state, index, turn) => scripts[index]?.(state, turn),
}
const reads: WalletReads = {
  balance: (state) => state.balance,
  inbox: (_state, _input, inbox) => inbox,
  spoil: (state) => (state.balance = -1),
}

export function defineAccount(more: object = {}): EntityDefinition<Wallet, WalletMethods, WalletReads> {
  return defineEntity({
    name: 'accounts',
    initial: (): Wallet => ({ balance: 0 }),
    partitions: 2,
    idMs,
    methods,
    reads,
    ...more,
  })
}

export const Account: ReturnType<typeof defineAccount> = defineAccount()

export function useAccounts(): void {
  useCluster(withOrders)
  beforeEach(() => {
    network = new MemoryNetwork()
    scripts.length = 0
  })
}

export function processOf(memberId: string, options: Partial<ClientOptions> = {}, host?: string): WatchedClient {
  const watched = watchedClient({ memberId, leaseMs, ...options })
  network.attach(watched.client, host)
  return watched
}

export function served(
  { client }: WatchedClient = processOf('a'),
  options: Partial<ServeOptions> = {},
  definition: typeof Account = Account,
): Promise<Accounts> {
  return clock.settle(definition.serve({ client, ...options }))
}

export function connected({ client }: WatchedClient = processOf('caller')): Accounts {
  return Account.connect({ client })
}

/** A remote caller that has asked for the time already, so that its next request is a real attempt. */
export async function acquainted(watched?: WatchedClient): Promise<Accounts> {
  const accounts = connected(watched)
  await clock.settle(accounts.get('carol').balance())
  return accounts
}

/** As `AbortSignal.timeout`, on the test's clock. */
export function timeoutAfter(ms: number): AbortSignal {
  const controller = new AbortController()
  clock.setTimer(ms, () => controller.abort(new DOMException('too slow', 'TimeoutError')))
  return controller.signal
}

/** The result of a call, or the code of its error. */
export const ending = (call: Promise<unknown>): Promise<unknown> => call.catch(({ code }) => code)

/** Lets the owner have the next request, and ends the caller's wait as `response` does. */
export function loseNextResponse(
  response: () => Promise<never> = () => Promise.reject(new Error('socket hang up')),
): void {
  const { carry } = network
  network.carry = (request, respond) => {
    network.carry = carry
    return respond(request).then(response)
  }
}

/** The list grows with each request. */
export function requests(): readonly unknown[] {
  const [{ carry }, seen]: [MemoryNetwork, unknown[]] = [network, []]
  network.carry = (request, respond) => {
    seen.push(request)
    return carry(request, respond)
  }
  return seen
}
