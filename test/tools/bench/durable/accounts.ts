/** The workload of all durable measures: accounts of 200 bytes, and deposits with an id and one record. */
import { randomUUID } from 'node:crypto'
import { Fleet } from '../../../../src/fleet/index.js'
import { parseFleetName } from '../../../../src/format/fleet/names.js'
import { stateTopic } from '../../../../src/format/fleet/state.js'
import { keyPartition } from '../../../../src/format/partition.js'
import type { CoordinationClient } from '../../../../src/index.js'
import { clientOf, type Stage } from '../fleet/stage.js'
import type { Bench } from '../measure.js'
import { nameCoordinatedBy } from '../place.js'

export interface Account {
  balance: number
  readonly details: string
}

export type Accounts = Fleet<undefined, Account>

export interface DurableStage extends Stage {
  readonly idMs: number
  /** Of the state topic. */
  readonly partitions: number
}

export const statePartitions = 16

/** Its JSON has 200 bytes while the balance has one digit. */
export const newAccount = (): Account => ({ balance: 0, details: 'x'.repeat(174) })

/** The value of the record that tells others of a deposit. */
export const notice: string = 'n'.repeat(100)

export const accountName = (index: number): string => `account-${index}`

/** A count or a time, divided by `--shrink`. */
export const shrunk = ({ shrink = 1 }: Bench, size: number): number => Math.ceil(size / shrink)

export const idMsOf = (bench: Bench): number => shrunk(bench, 10_000)

export function durableOn(stage: Stage, bench: Bench, partitions: number = statePartitions): DurableStage {
  return { ...stage, idMs: idMsOf(bench), partitions }
}

export const stateTopicOf = (stage: Stage): string => stateTopic(stage.coordinationTopic, parseFleetName(stage.fleet))

/** For each partition, the first of the names `nameOf(0)`, `nameOf(1)`, ... that lies in it. */
export function oneOfEachPartition(partitions: number, nameOf: (index: number) => string): readonly string[] {
  const names = new Map<number, string>()
  for (let index = 0; names.size < partitions; index++) {
    const partition = keyPartition(Buffer.from(nameOf(index)), partitions)
    if (!names.has(partition)) names.set(partition, nameOf(index))
  }
  return [...names].sort(([a], [b]) => a - b).map(([, name]) => name)
}

/** A member that has not joined yet. It takes every vacant entity that it is asked for. */
export async function accountsOn(
  stage: DurableStage,
  isDurable = true,
): Promise<{ readonly client: CoordinationClient; readonly fleet: Accounts }> {
  const client = clientOf(stage, await nameCoordinatedBy(stage.brokers, stage.nodeId, `${stage.fleet}/`))
  const durable = { initial: newAccount, idMs: stage.idMs, partitions: stage.partitions }
  const options = { client, name: stage.fleet, placement: 'here', idleMs: 900_000 } as const
  return { client, fleet: new Fleet<undefined, Account>(isDurable ? { ...options, durable } : options) }
}

/** One request of a user. Resolves with the new balance. */
export async function deposit(fleet: Accounts, { topic }: Stage, name: string): Promise<number> {
  await using account = await fleet.open(name)
  return await account.update(
    (state, turn) => {
      state.balance += 1
      turn.send({ topic, messages: [{ key: name, value: notice }] })
      return state.balance
    },
    { id: randomUUID() },
  )
}

export async function balanceOf(fleet: Accounts, name: string): Promise<number> {
  await using account = await fleet.open(name)
  return await account.update(({ balance }) => balance)
}

/** Fails the subject if a result is wrong. */
export function check(what: string, found: unknown, wanted: unknown): void {
  if (found !== wanted) throw new Error(`${what} is ${found}, and should be ${wanted}`)
}

export const sumOf = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)
