/** The names in the world of a fleet. */
import { parseFleetName } from '../../../../src/format/fleet/names.js'
import { fleetPartitions } from '../../../../src/format/fleet/topic.js'
import { rolePartition } from '../../../../src/format/partition.js'
import type { KafkaRequest } from '../../../../src/testing/memory/served.js'

export const fleetName = 'tenants'
export const coordinationTopic = '__coordination_state'
export const fleetTopic = '__coordination_fleet'
export const fleetPartition: number = rolePartition(parseFleetName(fleetName), fleetPartitions)
/** Has one partition for each entity. */
export const dataTopic = 'documents'
/** Gets one record for each update that changes an entity. */
export const effectsTopic = 'effects'
export const stateTopic: string = `${fleetTopic}-${fleetName}`
/** The role, or the set of one shard, that sends messages. */
export const feedName = 'feed'

/** Whether the request is the long poll of an index. */
export function isPollOfState(request: KafkaRequest): boolean {
  return request.api === 'Fetch' && request.maxWaitMs > 0 && request.topics.some(({ topic }) => topic === stateTopic)
}
