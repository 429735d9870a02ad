/** The steps of the world `retries` after its last fault: a deploy with `down`, and its rollback. */
import { storedKeys, storedTimers } from '../lifecycle/log.js'
import type { FleetWorld } from '../world.js'
import type { Release } from './history.js'
import { DispatcherLife } from './life.js'

const newEntities = ['changed', 'visited', 'forgotten'] as const

const membersOf = ({ living }: FleetWorld): readonly DispatcherLife[] =>
  living.filter((life) => life instanceof DispatcherLife)

/** Whether no state can have been stored in the new shape. */
const canRollBack = ({ setting }: FleetWorld): boolean =>
  setting.hasNotes !== true && setting.releases?.includes('final') !== true

/** Closes all members but one of this release. */
async function leaveOnly(world: FleetWorld, release: Release): Promise<void> {
  const kept = membersOf(world).find((life) => life.release === release) ?? (await start(world, release))
  await Promise.all(world.living.filter((life) => life !== kept).map((life) => life.close()))
}

async function start(world: FleetWorld, release: Release): Promise<FleetWorld['lives'][number]> {
  world.deployed = release
  const life = world.bear(`m${world.lives.length + 1}`)
  await life.join()
  return life
}

export async function deploysDown(world: FleetWorld): Promise<boolean> {
  await leaveOnly(world, 'reversible')
  return true
}

export async function resumesAll(world: FleetWorld): Promise<boolean> {
  if (world.living.some(({ unsettled }) => unsettled.size > 0)) return false
  const resumes = world.entities.map(
    async (entity) => await membersOf(world)[0]?.customers?.get(entity).turnGate('resume'),
  )
  return (await Promise.allSettled(resumes)).every(({ status }) => status === 'fulfilled')
}

export function endsAllParcels(world: FleetWorld): boolean {
  if (world.living.some(({ unsettled }) => unsettled.size > 0)) return false
  return ['/m/', '/a/', '/c/'].flatMap((kind) => storedKeys(world, kind)).length + storedTimers(world).length === 0
}

/** A call that changes nothing stores the initial state with its id, and so does `forget`. */
export async function storesAllEntities(world: FleetWorld): Promise<boolean> {
  return await callsEach(world, (customers, entity) => {
    if (entity === 'forgotten') return customers.forget(entity)
    return entity === 'visited' ? customers.get(entity).visit() : customers.get(entity).post([])
  })
}

export async function addsOlderRelease(world: FleetWorld): Promise<boolean> {
  if (!canRollBack(world)) await leaveOnly(world, 'final')
  await start(world, canRollBack(world) ? 'old' : 'reversible')
  return true
}

export async function rollsBack(world: FleetWorld): Promise<boolean> {
  const release = canRollBack(world) ? 'old' : 'reversible'
  const changesEach = (): Promise<boolean> => callsEach(world, (customers, entity) => customers.get(entity).post([]))
  // Members without `down` first store the new shape.
  if (release === 'reversible') await changesEach()
  world.counts.note(`rollback: to the ${release} release`)
  await leaveOnly(world, release)
  return await changesEach()
}

/** The caller gets no second try. */
async function callsEach(
  world: FleetWorld,
  call: (customers: NonNullable<DispatcherLife['customers']>, entity: string) => Promise<unknown>,
): Promise<boolean> {
  const { customers, release } = membersOf(world)[0] ?? {}
  if (customers === undefined) return false
  const calls = [...world.entities, ...newEntities].map((entity) =>
    call(customers, entity).catch((error: unknown) =>
      world.history.violations.push(`the ${release} release cannot serve ${entity}: ${error}`),
    ),
  )
  await Promise.all(calls)
  return true
}
