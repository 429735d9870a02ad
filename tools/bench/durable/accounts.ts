/** The workload of all durable measures: accounts of 200 bytes, and deposits with an id and one record. */
import { randomUUID } from 'node:crypto'
import type { Fleet } from '../../../src/fleet/index.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { stateTopic } from '../../../src/format/fleet/state.js'
import { keyPartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import { settingsOf } from '../../../src/options/settings.js'
import { stateTopicSpec } from '../../../src/topics/topic-specs.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { type Bench, loadFleet, loadLibrary } from '../measure.js'
import { nameCoordinatedBy } from '../place.js'
import { clientOf, type Stage, stageOn } from './stage.js'

export interface Account {
  balance: number
  readonly details: string
}

export type Accounts = Fleet<undefined, Account>

/** An option that is left out has the library's default. */
export interface DurableStage extends Stage {
  /** The folder of the build that its members run. */
  readonly library: string
  readonly placement?: 'here' | 'partition' | undefined
  readonly idleMs?: number
  readonly idMs?: number
  readonly cacheBytes?: number
  /** Of the state topic. */
  readonly partitions: number
}

/** No entity is released during a run, so none is released in the round of another subject. */
export const longIdleMs = 900_000

/** The partitions of a state topic that the library makes. */
export function defaultPartitions(placement: DurableStage['placement']): number {
  const settings = settingsOf({ kafka: kafkaAt([]) })
  return stateTopicSpec(settings, parseFleetName('any'), false, undefined, placement === 'partition').partitions
}

/** Its JSON has 200 bytes while the balance has one digit. */
export const newAccount = (): Account => ({ balance: 0, details: 'x'.repeat(174) })

const bookings = Array.from({ length: 12 }, (_, index) => ({
  id: `booking-${1_000 + index}`,
  at: 1_700_000_000_000 + index,
  amount: 100 + index,
  kind: 'card',
}))
const profile = {
  owner: 'customer-1000',
  currency: 'EUR',
  country: 'DE',
  limit: 5_000,
  isOpen: true,
  tier: 2,
  bookings,
}

/** This account has 56 values, and its JSON has 1,000 bytes while the balance has one digit. */
export const largeAccount: Account = { balance: 0, details: 'x'.repeat(53), ...profile }

/** The value of the record that tells others of a deposit. */
export const notice: string = 'n'.repeat(100)

export const accountName = (index: number): string => `account-${index}`

/** A count or a time, divided by `--shrink`. */
export const shrunk = ({ shrink = 1 }: Bench, size: number): number => Math.ceil(size / shrink)

/** A number of accounts, divided by `--shrink`. With fewer than 10,000, a partition might have no probe. */
export const shrunkAccounts = (bench: Bench, count: number): number =>
  Math.min(count, Math.max(10_000, shrunk(bench, count)))

export const idMsOf = (bench: Bench): number => shrunk(bench, 10_000)

/** Its ids expire soon, and a member takes every vacant entity that it is asked for. */
export function durableOn(stage: Stage, bench: Bench, partitions = 16): DurableStage {
  return { ...stage, library: bench.library, placement: 'here', idleMs: longIdleMs, idMs: idMsOf(bench), partitions }
}

/** A new stage with the library's default options, the lease included. */
export async function defaultStage(
  { brokers, library }: Bench,
  placement?: DurableStage['placement'],
): Promise<DurableStage> {
  return { ...(await stageOn(brokers, 30_000)), library, placement, partitions: defaultPartitions(placement) }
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

/** A client of the stage's build, which the stage's broker coordinates. */
export async function memberClientOn(stage: DurableStage): Promise<CoordinationClient> {
  const memberId = await nameCoordinatedBy(stage.brokers, stage.nodeId, `${stage.fleet}/`)
  return clientOf(stage, memberId, (await loadLibrary(stage.library)).CoordinationClient)
}

/** A member that has not joined yet. */
export async function accountsOn(
  stage: DurableStage,
  isDurable = true,
): Promise<{ readonly client: CoordinationClient; readonly fleet: Accounts }> {
  const { Fleet } = await loadFleet(stage.library)
  const client = await memberClientOn(stage)
  const { placement, idleMs, idMs, partitions, cacheBytes } = stage
  const durable = { initial: newAccount, idMs, partitions, cacheBytes }
  const options = { client, name: stage.fleet, placement, idleMs }
  return { client, fleet: new Fleet<undefined, Account>(isDurable ? { ...options, durable } : options) }
}

/** One request of a user. Resolves with the new balance. */
export async function deposit(
  fleet: Accounts,
  { topic }: Stage,
  name: string,
  id: string = randomUUID(),
): Promise<number> {
  await using account = await fleet.open(name)
  return await account.update(
    (state, turn) => {
      state.balance += 1
      turn.send({ topic, messages: [{ key: name, value: notice }] })
      return state.balance
    },
    { id },
  )
}

export async function balanceOf(fleet: Accounts, name: string): Promise<number> {
  await using account = await fleet.open(name)
  return await account.update(({ balance }) => balance)
}

export async function countNotices(client: CoordinationClient, { topic }: Stage): Promise<number> {
  let count = 0
  for await (const { messages } of client.read(topic, { until: 'end' })) count += messages.length
  return count
}

/** Fails the subject if a result is wrong. */
export function check(what: string, found: unknown, wanted: unknown): void {
  if (found !== wanted) throw new Error(`${what} is ${found}, and should be ${wanted}`)
}

export const sumOf = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)
