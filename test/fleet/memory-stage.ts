/** Processes of a fleet on a cluster in memory, with a clock that the test moves. */
import { beforeEach } from 'vitest'
import type { FleetOptions, LastTerm, OwnedEntity } from '../../src/fleet/index.js'
import { Fleet } from '../../src/fleet/index.js'
import type { GuardedRecord } from '../../src/index.js'
import { CoordinationClient } from '../../src/index.js'
import { ManualClock } from '../../src/testing/clock.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import type { MemoryLink } from '../../src/testing/memory/connection.js'
import type { ArrivedRequest, Rule } from '../../src/testing/memory/fault-rules.js'

export let clock: ManualClock
export let cluster: MemoryCluster

/** Gives each test of a file a clock and a cluster of its own. */
export function stageEachTest({ brokers = 1 }: { readonly brokers?: number } = {}): void {
  beforeEach(() => {
    clock = new ManualClock()
    cluster = new MemoryCluster({ runtime: clock, brokers, timings: { markerMs: 3, replicationMs: 1 } })
    cluster.createTopic('orders', { partitions: 1 })
  })
}

/** What the functions of one process were called with. */
export interface Process {
  readonly fleet: Fleet<{ readonly owner: string }>
  readonly client: CoordinationClient
  readonly starts: { readonly name: string; readonly last: LastTerm | undefined }[]
  readonly finishes: string[]
  readonly warnings: string[]
}

type Hooks = Partial<Omit<FleetOptions<{ readonly owner: string }>, 'client' | 'name' | 'address'>>

export async function join(
  memberId: string,
  hooks: Hooks = {},
  kafka: MemoryCluster | MemoryLink = cluster,
): Promise<Process> {
  const warnings: string[] = []
  const ignore = (): void => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (_: object, text: string) => warnings.push(text) }
  const client = new CoordinationClient({ kafka, runtime: clock, memberId, logger })
  const starts: Process['starts'] = []
  const finishes: string[] = []
  const { start, finish, ...options } = hooks
  const fleet = new Fleet<{ readonly owner: string }>({
    client,
    name: 'tenants',
    placement: 'count',
    address: `http://${memberId}:3000`,
    start: async (entity, last) => {
      starts.push({ name: entity.name, last })
      return (await start?.(entity, last)) ?? { owner: memberId }
    },
    finish: async (entity) => {
      finishes.push(entity.name)
      return (await finish?.(entity)) ?? undefined
    },
    ...options,
  })
  await clock.settle(fleet.join())
  return { fleet, client, starts, finishes, warnings }
}

export const open = ({ fleet }: Process, entity = 'acme'): Promise<OwnedEntity<{ readonly owner: string }>> =>
  clock.settle(fleet.open(entity))

/** What the promise rejects with. */
export const failure = (promise: Promise<unknown>): Promise<unknown> =>
  clock.settle(
    promise.then(
      () => undefined,
      (error: unknown) => error,
    ),
  )

export const record = (value: string): GuardedRecord => ({ topic: 'orders', messages: [{ value }] })
/** The records that committed readers see once the markers have arrived. */
export async function written(topic = 'orders'): Promise<ReturnType<MemoryCluster['committed']>> {
  await clock.advance(50)
  return cluster.committed(topic)
}
/** The values that committed readers see. */
export const values = (): readonly string[] => cluster.committed('orders').map(({ value }) => String(value))

export const pause = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve))

/** Opens `t0`, `t1` and so on. Each handle is closed when its entity is to move. */
export async function use({ fleet }: Process, count: number): Promise<readonly OwnedEntity<unknown>[]> {
  const handles = await clock.settle(Promise.all(Array.from({ length: count }, (_, index) => fleet.open(`t${index}`))))
  for (const handle of handles) handle.signal.addEventListener('abort', () => void handle.close())
  return handles
}

/** The member's next commit meets the fault, and its repetition an answer that tells nothing. */
export function leaveInDoubt(fault: 'drop' | 'dropAnswer', memberId: string, fleet = 'tenants'): Rule {
  const when = ({ request }: ArrivedRequest) =>
    request.api === 'EndTxn' && request.transactionalId === `${fleet}/${memberId}`
  cluster.rule({ when }, { do: fault })
  return cluster.rule({ when }, { do: 'answer', errorCode: 90 })
}
