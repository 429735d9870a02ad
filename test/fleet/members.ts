/** Members of the fleet `tenants` on the cluster in memory, which record the calls of their functions. */
import type { FleetOptions, LastTerm, OwnedEntity } from '../../src/fleet/index.js'
import { Fleet } from '../../src/fleet/index.js'
import type { CoordinationClient } from '../../src/index.js'
import type { MemoryCluster } from '../../src/testing/memory/cluster.js'
import type { MemoryLink } from '../../src/testing/memory/connection.js'
import type { ArrivedRequest, Rule } from '../../src/testing/memory/fault-rules.js'
import { clock, cluster, watchedClient } from '../support/memory.js'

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
  const { client, warnings } = watchedClient({ kafka, memberId })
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

/** Opens `t0`, `t1` and so on. Each handle is closed when its entity is to move. */
export async function use({ fleet }: Process, count: number): Promise<readonly OwnedEntity<unknown>[]> {
  const handles = await clock.settle(Promise.all(Array.from({ length: count }, (_, index) => fleet.open(`t${index}`))))
  for (const handle of handles) handle.signal.addEventListener('abort', () => void handle.close())
  return handles
}

/** The member's next commit meets the fault, and its repetition a response that tells nothing. */
export function leaveInDoubt(fault: 'drop' | 'dropAnswer', memberId: string, fleet = 'tenants'): Rule {
  const when = ({ request }: ArrivedRequest) =>
    request.api === 'EndTxn' && request.transactionalId === `${fleet}/${memberId}`
  cluster.rule({ when }, { do: fault })
  return cluster.rule({ when }, { do: 'answer', errorCode: 90 })
}
