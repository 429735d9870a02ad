/** The committed records of entities, their timers and their shapes. It reads the raw logs without the library's code. */
import { type Committed, committedIn, textOf } from '../ledger.js'
import type { Letter } from '../messages/history.js'
import { isSentMessage, recordsIn } from '../messages/log.js'
import { effectsTopic, stateTopic } from '../names.js'
import type { FleetWorld } from '../world.js'

export interface LoggedTimer {
  readonly dueAt: number
  readonly name: string
  readonly id: string
  readonly letter: Letter
}

/** The part of a transaction that concerns one entity. */
export interface Commit {
  readonly turns: number[]
  /** Those in the state topic, but for messages that were sent. */
  readonly records: Committed[]
}

export const timersKeyOf = (entity: string): string => `/t/${entity}`
export const discardKeyOf = (entity: string, id: string): string => `/d/t/${id}/${entity}`
export const entityOf = (key: string): string => key.slice(key.lastIndexOf('/') + 1)

export function timersIn(record: Committed | undefined): readonly LoggedTimer[] {
  if (!record?.value) return []
  const { timers }: { timers: readonly [number, string, string, Letter][] } = JSON.parse(textOf(record.value))
  return timers.map(([dueAt, name, id, letter]) => ({ dueAt, name, id, letter }))
}

export function headerOf({ headers }: Committed, name: string): string | undefined {
  const value = headers.find(([key]) => key === name)?.[1]
  return value ? textOf(value) : undefined
}

/** Only version 1 of the header counts, because the format has a shape in no other. */
export function shapeOf(state: Committed): number {
  const { version, shape } = JSON.parse(headerOf(state, 'mandate-ids') ?? '{}')
  return version === 1 ? shape : 0
}

export function stateRecords(world: FleetWorld): readonly Committed[] {
  world.logs.gather()
  return Array.from({ length: world.setting.statePartitions }, (_, partition) => recordsIn(world, partition)).flat()
}

/** By key, the newest record. It may be a tombstone. */
export function newestRecords(world: FleetWorld): ReadonlyMap<string, Committed> {
  return new Map(stateRecords(world).map((record) => [textOf(record.key), record]))
}

/** The keys that begin with `prefix` and are not deleted. */
export function storedKeys(world: FleetWorld, prefix: string): readonly string[] {
  return [...newestRecords(world)].flatMap(([key, { value }]) => (value !== null && key.startsWith(prefix) ? key : []))
}

/** Void ones are among them. */
export function storedTimers(world: FleetWorld): readonly (LoggedTimer & { readonly entity: string })[] {
  return [...newestRecords(world)].flatMap(([key, record]) =>
    key.startsWith('/t/') ? timersIn(record).map((timer) => ({ ...timer, entity: entityOf(key) })) : [],
  )
}

/** The most messages and named timers that wait for one entity. */
export function longestBacklog(world: FleetWorld): number {
  const waiting = [...storedKeys(world, '/m/').map(entityOf), ...storedTimers(world).map(({ entity }) => entity)]
  return Math.max(0, ...world.entities.map((entity) => waiting.filter((one) => one === entity).length))
}

/** In the order of their commits. */
export function commitsOf(world: FleetWorld, entity: string): readonly Commit[] {
  const { transactions, history, logs } = world
  const partition = world.partitionOf(entity)
  const commits = new Map<string, Commit & { serial: number }>()
  const commitOf = (topic: string, partition: number, record: Committed): Commit => {
    const { transaction, serial } = transactions.appendOf(topic, partition, record)
    const commit = commits.get(transaction) ?? { turns: [], records: [], serial }
    commits.set(transaction, commit)
    return commit
  }
  for (const record of recordsIn(world, partition)) {
    if (entityOf(textOf(record.key)) !== entity || isSentMessage(record)) continue
    commitOf(stateTopic, partition, record).records.push(record)
  }
  for (const record of committedIn(logs.of(effectsTopic, 0))) {
    const number = Number(textOf(record.value))
    if (history.turns[number]?.entity === entity) commitOf(effectsTopic, 0, record).turns.push(number)
  }
  return [...commits.values()].sort((one, next) => one.serial - next.serial)
}
