/** Members of the fleet `wallets` that own it by partition, on the cluster in memory. */
import { keyPartition } from '../../../src/format/partition.js'
import { clock } from '../../support/memory.js'
import { type Pod, type PodOptions, pod } from '../durable/wallets.js'

export const partitions = 4

export function partitionPod(memberId: string, options: PodOptions = {}): Pod {
  return pod(memberId, { partitions, ...options, fleet: { placement: 'partition', ...options.fleet } })
}

export async function member(memberId: string, options?: PodOptions): Promise<Pod> {
  const made = partitionPod(memberId, options)
  await clock.settle(made.fleet.join())
  return made
}

/** The first `count` names of the form `eN` that lie in the partition. */
export function namesIn(partition: number, count: number): string[] {
  const names: string[] = []
  for (let index = 0; names.length < count; index++) {
    if (keyPartition(Buffer.from(`e${index}`), partitions) === partition) names.push(`e${index}`)
  }
  return names
}

export function nameIn(partition: number): string {
  return namesIn(partition, 1)[0] ?? ''
}

/** The owner of each partition. */
export async function owners({ fleet }: Pod): Promise<readonly (string | undefined)[]> {
  const { entities } = await clock.settle(fleet.entities())
  return Array.from({ length: partitions }, (_, n) => entities.find(({ entity }) => entity === `/@state/${n}`)?.owner)
}

/** Opens the entity, adds to its balance, and closes it. */
export async function add({ fleet }: Pod, name: string, amount: number, id?: string): Promise<number> {
  await using entity = await fleet.open(name)
  return await entity.update(
    (state) => {
      state.balance += amount
      return state.balance
    },
    { id },
  )
}
