/** A replica returns that lacks the tombstones of messages. New members read it, and must receive none of them again. */
import { sleep } from '../../../../../src/base/runtime.js'
import { internalsOf } from '../../../../../src/client/internals.js'
import type { FleetLife } from '../life.js'
import { stateTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import { sendAsFirst } from './calm.js'
import { requestDiscard } from './discards.js'
import { type LoggedMessage, loggedMessages } from './log.js'
import type { ChosenLetter } from './senders.js'
import { isCovered, uncoveredReceipts, watermarksIn } from './watermarks.js'

/** Their receipts have no watermark, as in an old topic. The next owners must write one. */
export async function replacesOld(world: FleetWorld): Promise<boolean> {
  const old = world.living.filter(({ plantsOldData }) => plantsOldData)
  world.counts.note('member: plants old data', old.length)
  await replace(world, old)
  return true
}

/**
 * Until the next watermark, one idle entity after the other has a receipt whose write waits for its topic, and a message behind
 * it. The seeds include all with a synchronous `receive`.
 */
export async function waitsAcrossWatermark(world: FleetWorld): Promise<boolean> {
  const { setting, clock, cluster, history, counts, logs } = world
  if (setting.isSynchronous !== true && setting.seed % 12 !== 2) return true
  logs.gather()
  const before = watermarksIn(world, 0).length
  while (watermarksIn(world, 0).length === before) {
    const number = history.letters.length
    const letter = {
      entity: world.nameIn(0, world.entities.length + number),
      kind: 'quiet',
      afterMs: 0,
      pauseMs: 0,
    } as const
    const lateTopic = `late-${history.events++}`
    await sendAsFirst(world, [{ ...letter, lateTopic }])
    await sendAsFirst(world, [letter])
    await sleep(clock, setting.requestTimeoutMs)
    cluster.createTopic(lateTopic)
    logs.gather()
  }
  if (watermarksIn(world, 0)[before]?.except.length !== 0) counts.note('mark: beside a waiting write')
  return true
}

export function coversAllReceipts(world: FleetWorld): boolean {
  return uncoveredReceipts(world).length === 0
}

/** The timer lies below the offset of the watermark that follows the receipt, and is due after that watermark's time. */
export async function sendsLateTimer(world: FleetWorld): Promise<boolean> {
  if (world.setting.seed % 3 !== 1) return true
  const letter = plainLetter(world)
  return (await sendAsFirst(world, [{ ...letter, afterMs: 8_000 }, letter])) !== undefined
}

export async function bringsMessagesBack(world: FleetWorld): Promise<boolean> {
  const messages = loggedMessages(world)
  for (let partition = 0; partition < world.setting.statePartitions; partition++) {
    const watermark = watermarksIn(world, partition).at(-1)
    const covered = messages.filter((message) => message.partition === partition && isCovered(message, watermark))
    for (const { record } of covered.flatMap(({ deletions }) => deletions)) world.lost.add(partition, record.offset)
  }
  world.tell('a replica returns without the tombstones of messages')
  world.counts.note('message: came back', cameBack(world).length)
  await replace(world, world.living)
  return true
}

export function reportsStopped(world: FleetWorld): boolean {
  const [ledger, back] = [world.ledger(), cameBack(world)]
  return world.living.every(({ client, fleet }) => {
    const { length } = back.filter(({ entity }) => ledger.ownerOf(world.rowOf(entity)) === client.memberId)
    const { pending, stopped } = internalsOf(client).fleets()[0]?.messages ?? {}
    const isNamed = fleet.health().problem?.includes(`Stopped messages: ${length}.`) === true
    return pending === 0 && stopped === length && isNamed === length > 0
  })
}

export function discardsOneStopped(world: FleetWorld): boolean {
  const stopped = cameBack(world).find(({ key }) => !world.history.discards.has(key))
  if (stopped !== undefined) requestDiscard(world, stopped)
  return true
}

/** No watermark is due yet when the members leave, so only their last ones can cover this receipt. */
export async function leavesAfterReceipt(world: FleetWorld): Promise<boolean> {
  if ((await sendAsFirst(world, [plainLetter(world)])) === undefined) return false
  while (loggedMessages(world).some(({ deletions }) => deletions.length === 0)) await sleep(world.clock, 100)
  await Promise.all(world.living.map((life) => life.close()))
  return true
}

function plainLetter({ entities }: FleetWorld): ChosenLetter {
  return { entity: entities[0] ?? '', kind: 'plain', afterMs: 0, pauseMs: 0 }
}

async function replace(world: FleetWorld, lives: readonly FleetLife[]): Promise<void> {
  await Promise.all(lives.map((life) => life.close()))
  await Promise.all(lives.map(({ client }) => world.bear(client.memberId).join()))
}

/** The messages that compaction has left, and whose tombstones are all lost. */
function cameBack(world: FleetWorld): readonly LoggedMessage[] {
  const kept = Array.from({ length: world.setting.statePartitions }, (_, partition) => {
    const records = world.cluster.batches(stateTopic, partition).flatMap(({ records }) => records)
    return new Set(records.map(({ offset }) => offset))
  })
  return loggedMessages(world).filter(
    ({ partition, record, deletions }) =>
      kept[partition]?.has(record.offset) === true &&
      deletions.length > 0 &&
      deletions.every((deletion) => world.lost.has(partition, deletion.record.offset)),
  )
}
