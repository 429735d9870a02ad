/** The world `lifecycle` after its last fault: the next deploy lets all go on, and a stale replica brings no timer back. */
import { sleep } from '../../../../../src/base/runtime.js'
import { internalsOf } from '../../../../../src/client/internals.js'
import { textOf } from '../ledger.js'
import type { FleetLife } from '../life.js'
import { isCovered, watermarksIn } from '../messages/watermarks.js'
import { stateTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import { discardTimers } from './faults.js'
import { newestRecords, stateRecords, storedKeys, storedTimers, timersIn, timersKeyOf } from './log.js'
import { longIdOf, type Plan } from './turns.js'

/** The sweep of longer-lived ids would make a seed slow. */
const longestSweptIdMs = 2_000
/** By then all members have read the row of a newcomer, and the claims that they began before are committed. */
const noticeMs = 1_000
/** A member whose poll was lost sees no newcomer until that poll has timed out. */
const noticeAfterLossMs = 7_000

/**
 * A member of the newest shape joins, and then the others close one by one. If one of them has an older shape, another such
 * pod starts meanwhile. None of those may get an entity or a partition.
 */
export async function deploysNewestShape(world: FleetWorld): Promise<boolean> {
  const { newestShape, entities, history, counts } = world
  const outdated = world.living.filter(
    (life) => life.shape < newestShape || life.plantsOldData || life.hasBrokenMigration,
  )
  if (outdated.length === 0) return true
  await world.bear(`m${world.lives.length + 1}`).join()
  const older = outdated.filter(({ shape }) => shape < newestShape)
  if (older[0] !== undefined) {
    const hasLostPolls = counts.of('fault: commits in doubt') + counts.of('fault: storm') > 0
    await sleep(world.clock, hasLostPolls ? noticeAfterLossMs : noticeMs)
    const restarted = world.bear(`m${world.lives.length + 1}`, older[0].shape)
    for (const lives of [older, outdated]) lives.push(restarted)
    await restarted.join()
  }
  const before = world.ledger().terms
  for (const life of outdated) {
    if (older.includes(life)) await Promise.all(entities.map((entity) => updateAt(life, entity, { isQuiet: true })))
    await life.close()
  }
  for (const [term, { entity, member }] of older.length > 0 ? world.ledger().terms : []) {
    if (before.has(term)) continue
    counts.note('deploy: a term began beside an older shape')
    if (older.some(({ client }) => client.memberId === member)) {
      history.violations.push(`${member} got ${entity} in term ${term}, though a member of a newer shape could take it`)
    }
  }
  return true
}

/** A timer whose `receive` always throws is cancelled in even seeds, and discarded in odd ones. One that a jump has made late is cancelled. */
export async function endsAllAlarms(world: FleetWorld): Promise<boolean> {
  const timers = storedTimers(world)
  for (const { entity, name, letter } of timers) {
    if (world.history.alarms[letter.number]?.isLateByJump) await update(world, entity, { cancels: [name] })
    const hasFailed = world.history.turns.some(({ receives }) => receives === letter.number)
    if (letter.kind !== 'bad' || !hasFailed) continue
    if (world.setting.seed % 2 === 0) await update(world, entity, { cancels: [name] })
    else discardTimers(world, (timer) => timer.letter.number === letter.number)
  }
  return timers.length === 0 && storedKeys(world, '/m/').length === 0
}

/** No record of attempts and no request for a discard is left, and no member counts or reports a timer. */
export function leavesNoTrace(world: FleetWorld): boolean {
  const newest = newestRecords(world)
  const isIdle = world.living.every(({ client }) => {
    const { pending = 0, stuck = 0, stopped = 0 } = internalsOf(client).fleets()[0]?.messages ?? {}
    return pending === 0 && stuck === 0 && stopped === 0
  })
  return isIdle && storedKeys(world, '/a/').length === 0 && [...world.history.discards].every((key) => newest.has(key))
}

/** A member that owns by entity sweeps only the partitions that it has read. */
export async function readsAllPartitions(world: FleetWorld): Promise<boolean> {
  for (let partition = 0; !world.isByPartition && partition < world.setting.statePartitions; partition++) {
    if (!(await update(world, world.nameIn(partition, world.entities.length), { isQuiet: true }))) return false
  }
  return true
}

/** These reads may find an older shape. Where entities are claimed, their ids fill a record that the sweep must delete. */
export async function readsWithIds(world: FleetWorld): Promise<boolean> {
  const read = async (entity: string): Promise<boolean> => {
    for (let count = world.isByPartition ? 1 : 3; count > 0; count--) {
      if (!(await update(world, entity, { id: longIdOf(world.history.events++), isQuiet: true }))) return false
    }
    return true
  }
  return (await Promise.all(world.entities.map(read))).every(Boolean)
}

export function sweepsIds(world: FleetWorld): boolean {
  return world.setting.idMs > longestSweptIdMs || storedKeys(world, '/ids/').length === 0
}

/** These turns send no record, so nothing else makes them write. */
export async function writesTimersAlone(world: FleetWorld): Promise<boolean> {
  if (!world.isByPartition) return true
  const entity = world.nameIn(0, world.entities.length)
  const alarms = ['bill', 'remind'].map((name) => ({ name, afterMs: 500, kind: 'quiet' }) as const)
  if (!(await update(world, entity, { alarms, isQuiet: true }))) return false
  if (!(await update(world, entity, { cancels: ['remind'], isQuiet: true }))) return false
  const last = world.history.alarms.length - 1
  const timesOf = (alarm: number): number => world.history.turns.filter(({ receives }) => receives === alarm).length
  while (timesOf(last - 1) === 0 || storedTimers(world).length > 0) await sleep(world.clock, 100)
  return true
}

/**
 * One entity forgets itself with a timer that is soon due, and is made again. Another keeps such a timer. All members
 * write their last watermarks, and new ones read a replica that lacks the tombstones of the timers that those watermarks cover.
 */
export async function bringsTimersBack(world: FleetWorld): Promise<boolean> {
  if (!world.isByPartition) return true
  const [forgotten = '', kept = ''] = [world.entities[0], world.entities.at(-1)]
  const timer = { alarms: [{ name: 'expire', afterMs: 2_000 }] }
  for (const plan of [timer, { forgets: true }, { changes: true }]) {
    if (!(await update(world, forgotten, plan))) return false
  }
  if (!(await update(world, kept, timer))) return false
  await sleep(world.clock, world.setting.markerMs + 10)
  await Promise.all(world.living.map((life) => life.close()))
  await sleep(world.clock, world.setting.markerMs + 10)
  const back = world.entities.filter((entity) => losesTombstone(world, entity))
  const dueAt = Math.max(...world.history.alarms.map(({ wantedAt }) => wantedAt))
  world.tell(`a replica returns without the tombstones of the timers of [${back}]`)
  world.counts.note('named timer: came back', back.length)
  await world.bear(`m${world.lives.length + 1}`).join()
  await sleep(world.clock, Math.max(0, dueAt + world.brokerClocks.spreadMs - world.clock.wallNow()))
  return true
}

function losesTombstone(world: FleetWorld, entity: string): boolean {
  const partition = world.partitionOf(entity)
  const [record, tombstone] = stateRecords(world)
    .filter(({ key }) => textOf(key) === timersKeyOf(entity))
    .slice(-2)
  const [first] = timersIn(record)
  if (record === undefined || first === undefined || tombstone?.value !== null) return false
  if (!isCovered({ record, dueAt: first.dueAt }, watermarksIn(world, partition).at(-1))) return false
  world.lost.add(partition, tombstone.offset)
  const kept = world.cluster.batches(stateTopic, partition).flatMap(({ records }) => records)
  return kept.some(({ offset }) => offset === record.offset)
}

async function update(world: FleetWorld, entity: string, plan: Plan): Promise<boolean> {
  for (const life of world.living) if (await updateAt(life, entity, plan)) return true
  return false
}

async function updateAt(life: FleetLife, entity: string, plan: Plan): Promise<boolean> {
  const handle = await life.open(entity)
  if (handle instanceof Error) return false
  try {
    return await life.turns.update(handle, plan)
  } finally {
    await handle.close()
  }
}
