/** The fleet `ledgers` of the rows. Each change adds an entry to a state and a record to `orders`, so both must agree. */
import { expect } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { sleep } from '../../../src/base/runtime.js'
import { type DurableEntity, type EntityTurn, Fleet, type FleetOptions } from '../../../src/fleet/index.js'
import type { ClientOptions } from '../../../src/index.js'
import { pause, record, values } from '../../support/memory.js'
import type { Actor, Start } from './row.js'

export interface Ledger {
  entries: string[]
}

export type Ledgers = Fleet<undefined, Ledger, string>
export type LedgerOptions = Partial<FleetOptions<undefined, Ledger, string>>

export const leaseMs = 6_000
export const options: Partial<ClientOptions> = { leaseMs, partitions: 1 }
/** A successor waits for the lease of a dead member, and then takes over. */
export const takeoverMs: number = 3 * leaseMs
const pollMs = 250

export function enter(state: Ledger, entry: string, turn: EntityTurn): void {
  state.entries.push(entry)
  turn.send(record(entry))
}

export const durable = { initial: (): Ledger => ({ entries: [] }), partitions: 2 }
export const byEntity: LedgerOptions = { placement: undefined, durable }

/** The fleet is owned by partition, unless `more` says otherwise. */
export function ledgersOf({ client }: Actor, more: LedgerOptions = {}): Ledgers {
  return new Fleet({
    client,
    name: 'ledgers',
    placement: 'partition',
    durable: { ...durable, receive: enter },
    ...more,
  })
}

/** The row of `join` cuts these requests. */
export async function joined(actor: Actor, more?: LedgerOptions): Promise<Ledgers> {
  const fleet = ledgersOf(actor, more)
  await actor.uncut(() => fleet.join())
  return fleet
}

/** Repeats `work` while another member, which may be dead, owns the entity. A caller does so after a 503. */
export async function asOwner<T>(actor: Actor, work: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!isCoordinationError(error, 'NOT_OWNER')) throw error
      await sleep(actor.process, pollMs)
    }
  }
}

export function opened(actor: Actor, fleet: Ledgers, entity = 'alice'): Promise<DurableEntity<Ledger>> {
  return asOwner(actor, () => fleet.open(entity))
}

/** Lets a member run `work` and leave. */
export async function withMember(
  actor: Actor,
  work: (fleet: Ledgers, actor: Actor) => Promise<unknown>,
  more?: LedgerOptions,
): Promise<void> {
  await work(await joined(actor, more), actor)
  await actor.client.close()
  actor.kill()
}

export async function add(actor: Actor, fleet: Ledgers, entry: string, id?: string): Promise<void> {
  await using alice = await opened(actor, fleet)
  await alice.update((state, turn) => enter(state, entry, turn), { id })
}

/** The committed entries, by entity. */
export async function storedEntries(start: Start, name = 'ledgers'): Promise<Record<string, readonly string[]>> {
  const found: Record<string, readonly string[]> = {}
  for await (const one of new Fleet<undefined, Ledger>({ client: start('reader').client, name }).stored()) {
    found[one.name] = one.state.entries
  }
  return found
}

export async function expectEntries(
  start: Start,
  wanted: Record<string, readonly string[]>,
  name?: string,
): Promise<void> {
  expect(await storedEntries(start, name)).toEqual(wanted)
  expect(values().toSorted()).toEqual(Object.values(wanted).flat().toSorted())
}

export async function polled(actor: Actor, isMet: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isMet())) await sleep(actor.process, pollMs)
}

/** A third member would repeat whatever the successor has left pending. */
export function runAnotherMember(start: Start, more?: LedgerOptions): Promise<void> {
  return withMember(start('third'), () => pause(leaseMs), more)
}

/** For an operation without an id. The first process's entry may be missing only if that process was not told of its success. */
export function expectWholeOrAbsent(entries: readonly string[] | undefined, isFirstConfirmed: boolean): void {
  const both = ['of the first', 'of the successor']
  expect(isFirstConfirmed ? [both] : [both, both.slice(1)]).toContainEqual(entries)
}

export const entryOf = ({ isFirst }: Actor): string => (isFirst ? 'of the first' : 'of the successor')
