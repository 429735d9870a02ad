/** Watches all roles, entities and shards. Neither watch is ever begun again, so each must outlast every fault. */
import { Fleet } from '../../../../src/fleet/index.js'
import { fleetName, roles } from '../workload.js'
import { client } from './client.js'
import { note } from './setup.js'

function report(stream: string, state: string, owner: string | undefined, term: bigint | undefined): void {
  note({ event: 'watched', stream, state, owner, term: term === undefined ? undefined : Number(term) })
}

async function watchRoles(): Promise<void> {
  for await (const { role, state, holder, term } of client.watch(roles)) report(role, state, holder, term)
}

async function watchFleet(): Promise<void> {
  const fleet = new Fleet({ client, name: fleetName })
  for await (const { entity, state, owner, term } of fleet.watch()) report(entity, state, owner, term)
}

await Promise.all([watchRoles(), watchFleet()])
