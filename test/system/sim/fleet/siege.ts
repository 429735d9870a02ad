/**
 * After the faults, the functions of some entities all have one vice. Another entity of their partition must still get its
 * updates and messages within a stated time.
 */
import { sleep } from '../../../../src/base/runtime.js'
import type { FleetLife } from './life.js'
import { discardWhere } from './messages/discards.js'
import { pendingMessages } from './messages/log.js'
import { type ChosenLetter, sendAs } from './messages/senders.js'
import { computeMs, hostileTimeoutMs, type Vice } from './vices.js'
import type { FleetWorld } from './world.js'

interface Siege {
  readonly entities: number
  /** So many calls of `receive` for each message have the vice. */
  readonly calls: number
  /** How long the bystander may wait for the commit of an update, and of the message that this sends to it. */
  readonly withinMs: number
}

/** It is shorter than `hostileTimeoutMs`, so the bystander cannot just wait until the functions are given up. */
export const usualWithinMs = 3_000
/** Together they compute for longer than a lease. */
const computing = 100

const sieges: Readonly<Record<Vice, Siege>> = {
  hangs: { entities: 20, calls: 1, withinMs: usualWithinMs },
  obeys: { entities: 20, calls: 1, withinMs: usualWithinMs },
  overruns: { entities: 20, calls: 1, withinMs: usualWithinMs },
  throws: { entities: 120, calls: 3, withinMs: usualWithinMs },
  // A message waits for those that were due before it.
  computes: { entities: computing, calls: 1, withinMs: usualWithinMs + computing * computeMs },
  kills: { entities: 1, calls: Number.POSITIVE_INFINITY, withinMs: 15_000 },
}

const killsUntilHeld = 4
/** Shorter than the first pause after a death. */
const heldMs = 10_000
const retriesPerSecond = 100
const pollMs = 250

export async function withstandsSiege(world: FleetWorld): Promise<boolean> {
  const { siege: vice, hasFlood } = world.setting
  if (vice === undefined || hasFlood === true) return true
  const villains = Array.from({ length: sieges[vice].entities }, (_, index) =>
    world.nameIn(0, world.entities.length + index),
  )
  const isOver = await (world.kind === 'messages' ? byMessages : byUpdates)(world, vice, villains)
  if (isOver) world.counts.note(`siege: ${vice}`)
  return isOver
}

/** Records a violation unless the first entity commits an update in time. With messages, it must also receive one. */
export async function servesBystander(world: FleetWorld, beside: string, withinMs: number): Promise<void> {
  const { clock, entities, history, kind } = world
  const [entity = ''] = entities
  const letters: ChosenLetter[] = kind === 'messages' ? [{ entity, kind: 'quiet', afterMs: 0, pauseMs: 0 }] : []
  let isServed = false
  const serve = async (): Promise<void> => {
    // The call of a process that is killed never settles.
    const send = (): Promise<unknown> => Promise.race([sendAs(world, entity, letters), nextDeath(world)])
    while ((await send()) === undefined) await sleep(clock, pollMs)
    await sleep(clock, world.setting.markerMs + 10)
    while (pendingMessages(world).some((message) => message.entity === entity)) await sleep(clock, pollMs)
    isServed = true
  }
  await Promise.race([serve(), sleep(clock, withinMs)])
  if (!isServed) history.violations.push(`${entity} was not served within ${withinMs} ms beside ${beside}`)
}

async function nextDeath(world: FleetWorld): Promise<undefined> {
  const { running, clock } = world
  while (running.every(({ process }) => !process.isDead)) await sleep(clock, pollMs)
}

/** Each villain gets an update with the vice, and behind it a good one. */
async function byUpdates(world: FleetWorld, vice: Vice, villains: readonly string[]): Promise<boolean> {
  const owner = world.ownerOf(world.entities[0] ?? '')
  if (owner === undefined) return false
  const handles = await Promise.all(villains.map((entity) => owner.open(entity)))
  const outcomes = handles.map(async (handle): Promise<boolean> => {
    if (handle instanceof Error) return true
    const bad = handle.update(async (state, { signal }) => {
      await owner.vices.indulge('update', vice, signal)
      state.calls.push(0)
    })
    const [first, second] = await Promise.allSettled([bad, handle.update(({ calls }) => calls.length)])
    await handle.close()
    const changes = Number(vice === 'computes')
    return Number(first.status === 'fulfilled') === changes && second.status === 'fulfilled' && second.value === changes
  })
  const inTime = Promise.race([Promise.all(outcomes), sleep(world.clock, hostileTimeoutMs + usualWithinMs)])
  await servesBystander(world, `updates whose function ${vice}`, sieges[vice].withinMs)
  if (vice !== 'kills' && (await inTime)?.every(Boolean) !== true) {
    world.history.violations.push(`an update whose function ${vice} had a wrong effect, or stopped the next update`)
  }
  return true
}

async function byMessages(world: FleetWorld, vice: Vice, villains: readonly string[]): Promise<boolean> {
  const { history, clock, entities } = world
  const { calls: viceCalls, withinMs } = sieges[vice]
  const letters = villains.map(
    (entity) => ({ entity, kind: 'quiet', afterMs: 0, pauseMs: 0, vice, viceCalls }) as const,
  )
  const from = history.receives.length
  const calls = (): typeof history.receives =>
    history.receives.slice(from).filter(({ entity }) => entity !== entities[0])
  const isOfVillain = ({ entity }: { readonly entity: string }): boolean => villains.includes(entity)
  const sender: FleetLife | undefined = await Promise.race([
    sendAs(world, entities[0] ?? '', letters),
    nextDeath(world),
  ])
  if (sender === undefined && calls().length === 0) return false
  while (calls().length === 0) await sleep(clock, 50)
  await servesBystander(world, `messages whose receive ${vice}`, withinMs)
  if (vice === 'kills') {
    while (clock.wallNow() - (calls().at(-1)?.at ?? 0) < heldMs && calls().length <= killsUntilHeld) {
      await sleep(clock, pollMs)
    }
    if (calls().length > killsUntilHeld)
      history.violations.push(`a message has killed ${calls().length} processes in a row`)
    discardWhere(world, isOfVillain)
  }
  while (pendingMessages(world).some(isOfVillain)) await sleep(clock, 4 * pollMs)
  if (vice === 'computes' && calls().length > villains.length) {
    history.violations.push(`${villains.length} messages that compute took ${calls().length} calls of receive`)
  }
  const failedRetries = calls().filter(({ attempt, hasThrown }) => attempt > 1 && hasThrown)
  const allowedAt = (at: number): number => retriesPerSecond * (1 + (at - (calls()[0]?.at ?? 0)) / 1_000)
  if (failedRetries.some(({ at }, index) => index > allowedAt(at))) {
    history.violations.push(`more than ${retriesPerSecond} retries failed in a second`)
  }
  return true
}
