/** Holds the turns of the world `lifecycle` against the logs: named timers, `turn.forget` and shapes. */
import { leftTimersKeyOf } from '../altered-responses.js'
import { type Committed, textOf } from '../ledger.js'
import { type LoggedMessage, loggedMessages, recordsIn } from '../messages/log.js'
import { isCovered, watermarksIn, wrongWatermarks } from '../messages/watermarks.js'
import type { FleetWorld } from '../world.js'
import { type LoggedTurn, migratedTo, type TurnRequest } from './history.js'
import { commitsOf, shapeOf, stateRecords, timersIn, timersKeyOf } from './log.js'
import { Replay } from './replay.js'

/** Append times and due times are whole ms. */
const roundingMs = 2

export function violationsOfLifecycles(world: FleetWorld): readonly string[] {
  const { entities, history } = world
  const messages = loggedMessages(world)
  const committed = new Set<number>()
  const endedBy = new Map<number, LoggedTurn>()
  const ofReplays = entities.flatMap((entity) => {
    const replay = new Replay(
      world,
      entity,
      messages.filter((message) => message.entity === entity),
    )
    for (const commit of commitsOf(world, entity)) {
      replay.take(commit)
      for (const number of commit.turns) committed.add(number)
    }
    replay.end()
    for (const [alarm, turn] of replay.endedBy) endedBy.set(alarm, turn)
    // The model is of no use after its first difference.
    return replay.violations.slice(0, 1)
  })
  const states = stateRecords(world).filter(({ key, value }) => value !== null && entities.includes(textOf(key)))
  const forgetting = history.requests.filter(({ turn = -1 }) => committed.has(turn) && history.turns[turn]?.forgets)
  return [
    ...history.turns.flatMap((turn) => [...wronglyMigrated(turn), ...wronglyCalled(turn, committed, endedBy, world)]),
    ...ofReplays,
    ...history.requests.flatMap((request) => [
      ...wronglyAnswered(request, committed, world),
      ...answeredByForgottenId(request, forgetting, world),
      ...wronglyRefused(request, states, world),
    ]),
    ...wronglySent(messages, committed, world),
    ...entities.flatMap((entity) => voidedByWatermarks(entity, world)),
    ...wrongWatermarks(messages, world),
  ]
}

/** A function gets a state of its own shape, on which each migration has run once. */
function wronglyMigrated({ number, shape, sawMigrated }: LoggedTurn): readonly string[] {
  if (sawMigrated.join() === migratedTo(shape).join()) return []
  return [`turn ${number} of shape ${shape} got a state with the migrations [${sawMigrated}]`]
}

/** These hold also for a call of `receive` that takes no effect. */
function wronglyCalled(
  { number, life, at, receives }: LoggedTurn,
  committed: ReadonlySet<number>,
  endedBy: ReadonlyMap<number, LoggedTurn>,
  { history, brokerClocks }: FleetWorld,
): readonly string[] {
  const alarm = history.alarms[receives ?? -1]
  if (alarm === undefined) return []
  const name = `turn ${number} got alarm ${alarm.number}`
  if (history.turns[alarm.setBy]?.hasEffect === true && !committed.has(alarm.setBy)) {
    return [`${name}, which was not committed`]
  }
  // A former owner may go on for a while, and commits nothing.
  const end = endedBy.get(alarm.number)
  if (end?.life === life && end.number < number) return [`${name}, which turn ${end.number} had ended`]
  const earlyMs = alarm.wantedAt - (alarm.unnoticedMs ?? 0) - at
  const mayBeEarlyMs = Math.max(brokerClocks.spreadMs, ...brokerClocks.aheadMs.values()) + roundingMs
  return earlyMs > mayBeEarlyMs ? [`${name} ${earlyMs.toFixed(0)} ms early`] : []
}

/** An answered update is committed, and a rejected one is not. */
function wronglyAnswered(
  { turn = -1, answer, code, ended }: TurnRequest,
  committed: ReadonlySet<number>,
  { history, counts }: FleetWorld,
): readonly string[] {
  const { hasEffect, forgets, timerCalls = [] } = history.turns[turn] ?? {}
  if (hasEffect !== true || ended === undefined) return []
  if (code !== 'COMMIT_UNKNOWN') {
    return committed.has(turn) === (answer !== undefined)
      ? []
      : [`turn ${turn} gave ${code ?? answer}, and the log differs`]
  }
  if (committed.has(turn) && forgets === true) counts.note('unknown commit: of turn.forget')
  if (committed.has(turn) && timerCalls.length > 0) counts.note('unknown commit: of named timers')
  return []
}

/** An update that comes after `turn.forget` knows no id from before it. */
function answeredByForgottenId(
  { entity, life, began, turn, answer, id }: TurnRequest,
  forgetting: readonly TurnRequest[],
  { history, counts }: FleetWorld,
): readonly string[] {
  const isOver = ({ ended = began, code }: TurnRequest): boolean => ended < began && code === undefined
  const last = forgetting.findLast(
    (other) => other.entity === entity && other.began < began && (other.life === life || isOver(other)),
  )
  if (last?.turn === undefined || answer === undefined) return []
  if (!isOver(last)) counts.note('turn.forget: an update waited behind it')
  if (turn === undefined && answer < last.turn) return [`the id of turn ${answer} outlasts turn ${last.turn}`]
  const isKnown = history.requests.some((other) => other.id === id && (other.answer ?? answer) < (last.turn ?? 0))
  if (id !== undefined && isKnown) counts.note('turn.forget: an id ran again')
  return []
}

/** Only a newer shape or a broken migration gives `SCHEMA`. */
function wronglyRefused(
  { entity, life, shape, code }: TurnRequest,
  states: readonly Committed[],
  { lives, counts }: FleetWorld,
): readonly string[] {
  if (code !== 'SCHEMA') return []
  const shapes = states.filter(({ key }) => textOf(key) === entity).map(shapeOf)
  const isBroken = lives.some(({ name, hasBrokenMigration }) => name === life && hasBrokenMigration)
  if (isBroken && shapes.some((stored) => stored < shape)) counts.note('shape: a migration threw')
  else if (shapes.some((stored) => stored > shape)) counts.note('shape: a newer one was refused')
  else return [`${life} refused ${entity}, whose shape it knows`]
  return []
}

/** A turn's messages are committed with it, also if it forgets its entity. */
function wronglySent(
  messages: readonly LoggedMessage[],
  committed: ReadonlySet<number>,
  { history }: FleetWorld,
): readonly string[] {
  return history.alarms.flatMap(({ name, number, setBy }) => {
    const times = messages.filter(({ letter }) => letter.number === number).length
    const wanted = Number(name === undefined && committed.has(setBy))
    return times === wanted ? [] : [`the message of alarm ${number} is stored ${times} times, not ${wanted}`]
  })
}

/** No watermark covers a record of timers before the next one is committed. */
function voidedByWatermarks(entity: string, world: FleetWorld): readonly string[] {
  const partition = world.partitionOf(entity)
  const keys = [timersKeyOf(entity), leftTimersKeyOf(entity)]
  const records = recordsIn(world, partition).filter(({ key }) => keys.includes(textOf(key)))
  return watermarksIn(world, partition).flatMap((watermark) => {
    const record = records.findLast(({ marker }) => marker < watermark.record.offset)
    const [first] = timersIn(record)
    if (record === undefined || first === undefined) return []
    if (watermark.except.includes(Number(record.offset))) world.counts.note('mark: excepts named timers')
    if (!isCovered({ record, dueAt: first.dueAt }, watermark)) return []
    return [`the watermark at ${watermark.record.offset} voids the timers of ${entity} at ${record.offset}`]
  })
}
