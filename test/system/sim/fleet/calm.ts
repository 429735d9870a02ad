/** A fleet after its last fault: every entity finds an owner, all members name that owner, and all calls settle. */

import { sleep } from '../../../../src/base/runtime.js'
import { isCoordinationError } from '../../../../src/index.js'
import { repeatsOldRequests, runsMessagesAndTimers, servesEveryCaller, settlesCalls } from './calls/calm.js'
import type { FleetLife } from './life.js'
import {
  bringsTimersBack,
  deploysNewestShape,
  endsAllAlarms,
  leavesNoTrace,
  readsAllPartitions,
  readsWithIds,
  sweepsIds,
  writesTimersAlone,
} from './lifecycle/calm.js'
import { longestBacklog } from './lifecycle/log.js'
import { longestHoldMs } from './messages/attempts.js'
import {
  hasGrownPauses,
  racesTimers,
  receivesAllAfterDiscards,
  receivesAllButStuck,
  replacesDeaf,
  reportsPending,
  sendsBadMessage,
  servesInFlood,
} from './messages/calm.js'
import {
  bringsMessagesBack,
  coversAllReceipts,
  discardsOneStopped,
  leavesAfterReceipt,
  replacesOld,
  reportsStopped,
  sendsLateTimer,
  waitsAcrossWatermark,
} from './messages/stale-replica.js'
import { keepsOneOwner } from './missed-aborts.js'
import { indexesOwnPartitions, isSharedEvenly } from './partition-checkers.js'
import {
  addsOlderRelease,
  deploysDown,
  endsAllParcels,
  resumesAll,
  rollsBack,
  storesAllEntities,
} from './retries/calm.js'
import { withstandsSiege } from './siege.js'
import { type FleetWorld, slowCommitMs } from './world.js'

/** Some leases, because an eviction may have to wait for another one. */
const restMs = 40_000
const stepMs = 250
const maxHops = 5
/** Shorter than the first pause after a death. */
const holdCheckMs = 10_000
/** The longest time for one step. It covers a message's pauses after its first three deaths. */
const longestStepMs = 600_000

/** These steps drain what the faults have piled up, and an entity may need a commit for each message. */
const drainGoals = {
  messages: 'without a caller, all messages are received but those behind a bad one',
  retries: 'every pause ends, and no message or timer is left',
}

type Steps = Readonly<Record<string, (world: FleetWorld) => boolean | Promise<boolean>>>

const stepsByEntity: Steps = {
  'every redirect ends at an owner that can write': servesAll,
  'a newcomer joins from the compacted log': admitsNewcomer,
}

const stepsByPartition: Steps = {
  'all entities are asked for': touchesAll,
  'a newcomer joins from the compacted log': admitsNewcomer,
  'no member is still leaving': hasNoLeaver,
  'drains bring it all partitions, though a `finish` hangs or it cannot read ahead': movesAllToNewcomer,
  'all can read, drains are cancelled, and weights are equal': undoesRequests,
  'the partitions are shared evenly': sharesEvenly,
  'the calls of `finish` that hang return, after their entities were asked for again': endsHangs,
  'every redirect ends at an owner that can write': servesAll,
  'entities with a vice stop no other': withstandsSiege,
  'each member indexes its own partitions and no others': indexesOwnPartitions,
}

const stepsOfMessages: Steps = {
  'the calls of `finish` that hang return, and a member without `receive` says so and is replaced': replacesDeaf,
  [drainGoals.messages]: receivesAllButStuck,
  'a bad message is sent': sendsBadMessage,
  'it stops no earlier message, and no other entity': receivesAllButStuck,
  'each member counts its pending messages, and names a bad one': reportsPending,
  'the pauses between the attempts grow': hasGrownPauses,
  'every redirect ends at an owner that can write': servesAll,
  'the bad messages are discarded, and all others received': receivesAllAfterDiscards,
  'drains are cancelled, and weights are equal': undoesRequests,
  'the partitions are shared evenly': sharesEvenly,
  'a timer falls due behind an open transaction': racesTimers,
  'a flood of timers falls due': servesInFlood,
  'all those timers are received': receivesAllButStuck,
  'entities with a vice stop no other': withstandsSiege,
  'the members that plant old data are replaced': replacesOld,
  'writes wait for their topics across a watermark': waitsAcrossWatermark,
  'their messages are received': receivesAllButStuck,
  'watermarks cover all receipts': coversAllReceipts,
  'the partitions are shared evenly again': sharesEvenly,
  'each member indexes its own partitions and no others': indexesOwnPartitions,
  'a timer is sent that is due after the next watermark': sendsLateTimer,
  'a stale replica brings messages back, and new members read it': bringsMessagesBack,
  'the new members share the partitions evenly': sharesEvenly,
  'each member counts its stopped messages, and says so': reportsStopped,
  'an operator discards one of them': discardsOneStopped,
  'the others stay stopped': reportsStopped,
  'a further message is received, and all members leave': leavesAfterReceipt,
  'their last watermarks cover all receipts': coversAllReceipts,
}

const stepsOfLifecycles: Steps = {
  'drains are cancelled, and weights are equal': undoesRequests,
  'the newest shape is deployed': deploysNewestShape,
  'another entity of each partition is read': readsAllPartitions,
  'without a caller, all timers and messages are received, and void ones deleted': endsAllAlarms,
  'nothing is left of the timers': leavesNoTrace,
  'each entity is read with ids': readsWithIds,
  'expired ids are swept': sweepsIds,
  'turns that change only timers are stored': writesTimersAlone,
  'a stale replica brings timers back, and a new member reads it': bringsTimersBack,
  'the timer that was kept is received': endsAllAlarms,
  'nothing is left of the timers that came back': leavesNoTrace,
  'every redirect ends at an owner that can write': servesAll,
}

const stepsOfCalls: Steps = {
  'no member is still leaving': hasNoLeaver,
  'the partitions are shared evenly': sharesEvenly,
  'every call of an entity settles': settlesCalls,
  'old requests arrive again': repeatsOldRequests,
  'all messages and timers run their methods': runsMessagesAndTimers,
  'each process calls and reads each entity': servesEveryCaller,
  'the repeats of calls settle': settlesCalls,
}

const stepsOfRetries: Steps = {
  'no member is still leaving': hasNoLeaver,
  'drains are cancelled, and weights are equal': undoesRequests,
  'only a member with `down` stays': deploysDown,
  'it gets all partitions': sharesEvenly,
  'the paused entities are resumed': resumesAll,
  [drainGoals.retries]: endsAllParcels,
  'it stores each entity, and new ones': storesAllEntities,
  'a member joins beside one of the next release': addsOlderRelease,
  'both have their shares': sharesEvenly,
  'the older release serves each entity alone': rollsBack,
}

const stepsByKind = {
  fleet: stepsByEntity,
  durable: stepsByEntity,
  partition: stepsByPartition,
  messages: stepsOfMessages,
  lifecycle: stepsOfLifecycles,
  calls: stepsOfCalls,
  retries: stepsOfRetries,
}

/** Records the first step that does not come about in time as a violation. */
export async function comeToRest(world: FleetWorld): Promise<void> {
  const steps: Steps = {
    'the log names the living members and no others': hasTrueMembers,
    ...stepsByKind[world.kind],
    'all members name the owners that the log has': agreesOnOwners,
    ...(world.kind === 'fleet' && { 'a replica misses the abort of a lost claim': keepsOneOwner }),
    'all clients close': closesAll,
    'every call settles': ({ running }) => running.every(({ unsettled }) => unsettled.size === 0),
  }
  for (const [goal, step] of Object.entries(steps)) {
    const backlog = Object.values(drainGoals).includes(goal) ? longestBacklog(world) : 0
    const withinMs = restMs + backlog * slowCommitMs(world.setting)
    if (await isReached(world, withinMs, () => step(world))) continue
    const calls = world.running.flatMap(({ name, unsettled }) =>
      [...unsettled].map(({ subcommand }) => `${subcommand} of ${name}`),
    )
    world.history.violations.push(`not within ${withinMs} ms: ${goal} (unsettled: ${calls.join(', ')})`)
    return
  }
}

/** The time begins again when a message that is held back after a death may be tried. */
async function isReached(
  world: FleetWorld,
  withinMs: number,
  step: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const { clock } = world
  let isDone = false
  const repeat = async (): Promise<void> => {
    while (!(await step())) await sleep(clock, stepMs)
    isDone = true
  }
  void repeat()
  let limitMs = withinMs
  for (let waitedMs = 0; !isDone && waitedMs < limitMs; waitedMs += stepMs) {
    await clock.advance(stepMs)
    const heldMs = waitedMs > 0 && waitedMs % holdCheckMs === 0 ? longestHoldMs(world) : 0
    if (heldMs > 0) limitMs = Math.min(Math.max(limitMs, waitedMs + heldMs + withinMs), longestStepMs)
  }
  return isDone
}

function hasTrueMembers(world: FleetWorld): boolean {
  const living = new Set(world.living.map(({ client }) => client.memberId))
  const { members } = world.ledger()
  return members.length === living.size && members.every((member) => living.has(member))
}

function servesAll(world: FleetWorld): Promise<boolean> {
  return askAll(world, async (first, entity) => {
    let life: FleetLife | undefined = first
    for (let hops = 0; life !== undefined && hops <= maxHops; hops += 1) {
      const answer = await life.open(entity)
      if (!(answer instanceof Error)) return await life.send(answer).finally(() => void answer.close())
      const owner = ownerNamedBy(answer)
      life = world.living.find(({ client }) => client.memberId === owner)
    }
    return false
  })
}

async function admitsNewcomer(world: FleetWorld): Promise<boolean> {
  // A member that joins again may get a partition before its drain, and would wait a second 30 s for a blind newcomer.
  const isRejoining = ({ unsettled }: FleetLife): boolean =>
    [...unsettled].some(({ subcommand }) => subcommand === 'leave' || subcommand === 'join')
  if (world.setting.isNewcomerBlind === true && world.living.some(isRejoining)) return false
  world.compact()
  const newcomer = world.bear('newcomer')
  await newcomer.join()
  if (world.setting.isNewcomerBlind === true) newcomer.network.blind()
  return true
}

/** A leaver that joins again takes partitions from drained members. Moving those on to a newcomer that cannot read takes 30 s more. */
function hasNoLeaver({ running }: FleetWorld): boolean {
  return running.every(({ leaves }) => leaves === 0)
}

async function movesAllToNewcomer(world: FleetWorld): Promise<boolean> {
  const ledger = world.ledger()
  const undrained = world.living.filter(
    ({ client: { memberId } }) => memberId !== 'newcomer' && ledger.rowOf(memberId)?.isDraining !== true,
  )
  await Promise.all(
    undrained.map((life) =>
      life.operate('drain', (fleet) => fleet.drain(life.client.memberId, { keepServing: false })),
    ),
  )
  return world.entities.every((entity) => ledger.ownerOf(world.rowOf(entity)) === 'newcomer')
}

async function undoesRequests(world: FleetWorld): Promise<boolean> {
  for (const { network } of world.lives) network.unblind()
  const ledger = world.ledger()
  const undoings = world.living.flatMap((life) => {
    const { memberId } = life.client
    const row = ledger.rowOf(memberId)
    if (row?.isDraining === true) return [life.operate('cancelDrain', (fleet) => fleet.cancelDrain(memberId))]
    return row?.weight === 1 ? [] : [life.operate('setWeight', (fleet) => fleet.setWeight(memberId, 1))]
  })
  await Promise.all(undoings)
  return undoings.length === 0
}

/** A member that was between two sessions carries a request out late, and that one must be undone too. */
async function sharesEvenly(world: FleetWorld): Promise<boolean> {
  return (await undoesRequests(world)) && isSharedEvenly(world)
}

/** It awaits no result, because an entity whose `finish` hangs gives none. */
async function touchesAll(world: FleetWorld): Promise<boolean> {
  void askAll(world, async (life, entity) => {
    const answer = await life.open(entity)
    if (!(answer instanceof Error)) await answer.close()
    return true
  })
  await sleep(world.clock, stepMs)
  return true
}

async function endsHangs(world: FleetWorld): Promise<boolean> {
  await touchesAll(world)
  world.hangsEnd?.resolve()
  world.hangsEnd = undefined
  return true
}

/** The handles stay open until their signals abort, so that the owners stay. */
function agreesOnOwners(world: FleetWorld): Promise<boolean> {
  const ledger = world.ledger()
  return askAll(world, async (life, entity) => {
    const answer = await life.open(entity)
    if (!(answer instanceof Error)) answer.signal.addEventListener('abort', () => void answer.close())
    const named = answer instanceof Error ? ownerNamedBy(answer) : life.client.memberId
    return named !== undefined && named === ledger.ownerOf(world.rowOf(entity))
  })
}

async function closesAll({ running }: FleetWorld): Promise<boolean> {
  await Promise.all(running.map((life) => life.close()))
  return true
}

async function askAll(
  { living, entities }: FleetWorld,
  holds: (life: FleetLife, entity: string) => Promise<boolean>,
): Promise<boolean> {
  const answers = await Promise.all(living.flatMap((life) => entities.map((entity) => holds(life, entity))))
  return answers.every(Boolean)
}

function ownerNamedBy(error: Error): string | undefined {
  return isCoordinationError(error, 'NOT_OWNER') ? error.owner : undefined
}
