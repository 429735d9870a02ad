/**
 * A model of one entity, which replays its committed turns. Each turn must have seen what the model has, and after each
 * transaction the state topic must hold the same.
 */

import { leftTimersKeyOf } from '../altered-responses.js'
import type { Applied } from '../codecs.js'
import { type Committed, textOf } from '../ledger.js'
import type { LoggedMessage } from '../messages/log.js'
import type { FleetWorld } from '../world.js'
import { type Alarm, type LoggedTurn, migratedTo } from './history.js'
import { type Commit, headerOf, shapeOf, timersIn, timersKeyOf } from './log.js'

const listOf = (timers: ReadonlyMap<string, number>): string => [...timers].sort().join(' ')

export class Replay {
  readonly violations: string[] = []
  /** By alarm, the turn that has received, cancelled, replaced or forgotten it. */
  readonly endedBy: Map<number, LoggedTurn> = new Map()
  readonly #world: FleetWorld
  readonly #entity: string
  /** By alarm, the entity's messages that are not received yet. Some are sent later. */
  readonly #messages: Map<number, LoggedMessage>
  #calls: readonly number[] = []
  /** By name, the numbers of the alarms. */
  readonly #timers = new Map<string, number>()
  /** By alarm, the first record that held a named timer. */
  readonly #firstRecords = new Map<number, Committed>()
  readonly #alarmsById = new Map<string, number>()
  /** The entity has had a record of timers since it was last forgotten. */
  #hasTimersRecord = false
  /** The state topic's records, by key. */
  readonly #stored = new Map<string, Committed>()

  constructor(world: FleetWorld, entity: string, messages: readonly LoggedMessage[]) {
    this.#world = world
    this.#entity = entity
    this.#messages = new Map(messages.map((message) => [message.letter.number, message]))
  }

  take({ turns: numbers, records }: Commit): void {
    const { history, counts } = this.#world
    const turns = numbers.flatMap((number) => history.turns[number] ?? [])
    const subject = `the commit of ${this.#entity} with turns [${numbers}] and offsets [${records.map(({ offset }) => offset)}]`
    const before = this.#stored.get(this.#entity)
    const hadVoidTimers = before === undefined && timersIn(this.#timersRecord).length > 0
    const discarded = new Set(this.#discards(records, 'discarded'))
    for (const record of records) this.#store(record)
    for (const turn of turns) {
      // The log does not show between which turns a discard has run.
      for (const [name, alarm] of this.#timers) {
        const isSeen = turn.sawTimers.get(name) === alarm || turn.receives === alarm
        if (!isSeen && discarded.delete(alarm)) this.#timers.delete(name)
      }
      this.#apply(turn)
    }
    for (const [name, alarm] of this.#timers) if (discarded.delete(alarm)) this.#timers.delete(name)
    const state = this.#stored.get(this.#entity)
    const isErased = turns.length === 0 && before !== undefined && state === undefined
    if (isErased) this.#forget(undefined)
    if (hadVoidTimers) counts.note(state === undefined ? 'void: deleted without a state' : 'void: entity made again')
    const flaws = [
      ...[...discarded].map((alarm) => `discards alarm ${alarm}, which was not set`),
      ...this.#discards(records, 'too-late').flatMap((alarm) =>
        [...this.#timers.values()].includes(alarm) ? `is too late to discard alarm ${alarm}, which is set` : [],
      ),
      ...(isErased && !history.forgets.some(({ entity }) => entity === this.#entity) ? ['erases it unasked'] : []),
      ...(isErased || turns.at(-1)?.forgets === true ? this.#leftOver(records) : []),
      ...this.#flawsOfState(before, turns),
      ...this.#flawsOfTimers(),
      ...this.#flawsOfMessages(records, turns),
    ]
    for (const flaw of flaws) this.violations.push(`${subject} ${flaw}`)
  }

  /** Call it once all alarms have had their time. */
  end(): void {
    for (const alarm of [...this.#timers.values(), ...this.#messages.keys()]) {
      this.violations.push(`alarm ${alarm} of ${this.#entity} was never received`)
    }
  }

  get #timersRecord(): Committed | undefined {
    return this.#stored.get(timersKeyOf(this.#entity))
  }

  #store(record: Committed): void {
    const key = textOf(record.key)
    if (record.value === null) this.#stored.delete(key)
    else this.#stored.set(key, record)
    if (key !== timersKeyOf(this.#entity)) return
    this.#hasTimersRecord ||= record.value !== null
    for (const { id, letter } of timersIn(record)) {
      this.#alarmsById.set(id, letter.number)
      if (!this.#firstRecords.has(letter.number)) this.#firstRecords.set(letter.number, record)
    }
  }

  /** The alarms whose requests for a discard end with this outcome. */
  #discards(records: readonly Committed[], outcome: string): readonly number[] {
    return records.flatMap((record) => {
      const [, id] = /^\/d\/t\/([^/]+)/.exec(textOf(record.key)) ?? []
      if (id === undefined || headerOf(record, 'mandate-outcome') !== outcome) return []
      this.#world.counts.note(`discard: ${outcome}`)
      return this.#alarmsById.get(id) ?? []
    })
  }

  #apply(turn: LoggedTurn): void {
    const { history, counts } = this.#world
    const flaw = (what: string): void => void this.violations.push(`turn ${turn.number} of ${this.#entity} ${what}`)
    const received = history.alarms[turn.receives ?? -1]
    if (received !== undefined) {
      const overtaken = this.#overtakenBy(received)
      if (overtaken !== undefined) flaw(`receives alarm ${received.number} before alarm ${overtaken}`)
      const { name, number } = received
      const wasPending = name === undefined ? this.#messages.delete(number) : this.#timers.get(name) === number
      if (!wasPending) flaw(`receives alarm ${number}, which is not pending`)
      else if (name !== undefined) this.#end(name, turn, 'received')
    }
    if (turn.throws) flaw('threw, and took effect')
    if (turn.sawCalls.join() !== this.#calls.join()) flaw(`saw the calls [${turn.sawCalls}], not [${this.#calls}]`)
    if (listOf(turn.sawTimers) !== listOf(this.#timers)) {
      flaw(`saw the timers [${listOf(turn.sawTimers)}], not [${listOf(this.#timers)}]`)
    }
    if (turn.changes) this.#calls = [...this.#calls, turn.number]
    for (const { name, alarm } of turn.timerCalls) {
      this.#end(name, turn, alarm === undefined ? 'cancelled' : 'replaced')
      if (alarm !== undefined) this.#timers.set(name, alarm)
    }
    if (!turn.forgets) return
    counts.note(`turn.forget: by ${this.#world.isByPartition ? 'partition' : 'entity'}`)
    this.#forget(turn)
  }

  #end(name: string, turn: LoggedTurn | undefined, how: string): void {
    const { history, counts } = this.#world
    const alarm = history.alarms[this.#timers.get(name) ?? -1]
    this.#timers.delete(name)
    if (alarm === undefined || turn === undefined) return
    this.endedBy.set(alarm.number, turn)
    const hasFailed = history.turns.some(({ receives, throws }) => receives === alarm.number && throws)
    const isDue = how !== 'received' && alarm.setBy !== turn.number && alarm.wantedAt < turn.at
    counts.note(`named timer: ${how}${hasFailed ? ' after a failure' : isDue ? ' while due' : ''}`)
  }

  #forget(turn: LoggedTurn | undefined): void {
    for (const name of this.#timers.keys()) this.#end(name, turn, 'forgotten')
    this.#calls = []
    this.#hasTimersRecord = false
  }

  /** A timer that is due earlier, and that the owner must have known when it took this one. */
  #overtakenBy(received: Alarm): number | undefined {
    const { history, counts, brokerClocks } = this.#world
    const timingOf = (number: number) => {
      const message = this.#messages.get(number)
      if (message !== undefined) return message.afterMs > 0 ? { ...message, number, isNamed: false } : undefined
      const [record, dueAt] = [this.#firstRecords.get(number), history.alarms[number]?.dueAt]
      return record === undefined || dueAt === undefined ? undefined : { record, dueAt, number, isNamed: true }
    }
    const next = timingOf(received.number)
    if (next === undefined) return undefined
    const others = [...this.#timers.values(), ...this.#messages.keys()].flatMap((number) => timingOf(number) ?? [])
    const mostAheadMs = Math.max(...brokerClocks.aheadMs.values())
    // The owner has read the log up to the marker of `next`. It reads the named timers anew when `next` is due.
    const known = others.filter(
      ({ number, record, isNamed }) =>
        number !== next.number &&
        (record.offset < next.record.marker || (isNamed && record.markedAt + mostAheadMs < next.dueAt)),
    )
    const now = history.turns.findLast(({ receives }) => receives === next.number)?.at ?? 0
    for (const { isNamed } of known.filter(({ dueAt }) => dueAt < now)) {
      if (isNamed || next.isNamed) counts.note(`order: both due, ${isNamed === next.isNamed ? 'named' : 'one named'}`)
    }
    return known.find(({ dueAt }) => dueAt < next.dueAt)?.number
  }

  #leftOver(records: readonly Committed[]): readonly string[] {
    const leavesTimers = records.some(({ key }) => textOf(key) === leftTimersKeyOf(this.#entity))
    if (records.some(({ key }) => textOf(key).startsWith('/ids/'))) this.#world.counts.note('erasure: with id records')
    return [...this.#stored.keys()]
      .filter((key) => key === this.#entity || key.startsWith('/ids/') || (key.startsWith('/t/') && !leavesTimers))
      .map((key) => `forgets it, and leaves '${key}'`)
  }

  #flawsOfState(before: Committed | undefined, turns: readonly LoggedTurn[]): readonly string[] {
    const { counts } = this.#world
    const record = this.#stored.get(this.#entity)
    const { calls, migrated = [] }: Applied = record ? JSON.parse(textOf(record.value)) : { calls: [] }
    if (calls.join() !== this.#calls.join()) return [`leaves the calls [${calls}], not [${this.#calls}]`]
    if (record === undefined || record === before) return []
    const shape = shapeOf(record)
    if (migrated.join() !== migratedTo(shape).join()) return [`gives shape ${shape} to the migrations [${migrated}]`]
    const writer = turns.findLast(({ changes }) => changes)
    if (before !== undefined && shape > shapeOf(before)) counts.note('shape: migration stored')
    if (writer !== undefined) return shape === writer.shape ? [] : [`stores shape ${shape}, not ${writer.shape}`]
    if (before === undefined) return []
    if (shape > 0) counts.note('shape: kept by a write of ids')
    return textOf(record.value) === textOf(before.value) ? [] : ['rewrites a state that no turn has changed']
  }

  #flawsOfTimers(): readonly string[] {
    if (!this.#stored.has(this.#entity)) return this.#timers.size > 0 ? ['leaves timers without a state'] : []
    if (this.#hasTimersRecord && this.#timersRecord === undefined) {
      return ['deletes the record of timers, so a stale replica could bring an earlier one back']
    }
    const timers = timersIn(this.#timersRecord)
    const stored = listOf(new Map(timers.map(({ name, letter }) => [name, letter.number])))
    if (stored !== listOf(this.#timers)) return [`leaves the timers [${stored}], not [${listOf(this.#timers)}]`]
    return timers
      .filter(({ dueAt, letter }) => dueAt !== this.#world.history.alarms[letter.number]?.dueAt)
      .map(({ letter }) => `changes the time of alarm ${letter.number}`)
  }

  /** Only its receipt deletes a message. */
  #flawsOfMessages(records: readonly Committed[], turns: readonly LoggedTurn[]): readonly string[] {
    const { alarms } = this.#world.history
    const deleted = records.filter(({ key }) => textOf(key).startsWith('/m/')).length
    const received = turns.filter(({ receives }) => receives !== undefined && alarms[receives]?.name === undefined)
    const marker = records[0]?.marker ?? -1n
    if (turns.at(-1)?.forgets === true && [...this.#messages.values()].some(({ record }) => record.marker <= marker)) {
      this.#world.counts.note('turn.forget: beside a pending message')
    }
    return deleted === received.length ? [] : [`receives ${received.length} messages, and deletes ${deleted}`]
  }
}
