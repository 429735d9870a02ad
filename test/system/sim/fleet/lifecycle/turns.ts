/** The updates and the `receive` of one process in the world `lifecycle`. Each turn follows a plan, and records what it saw. */
import { sleep } from '../../../../../src/base/runtime.js'
import type { EntityTurn, Migration, Updatable } from '../../../../../src/fleet/index.js'
import { isCoordinationError } from '../../../../../src/index.js'
import type { Applied } from '../codecs.js'
import type { FleetLife } from '../life.js'
import type { Letter } from '../messages/history.js'
import { effectsTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import { type Alarm, type LoggedTurn, type TurnRequest, timerNames } from './history.js'

/** A named timer, or without a name a message. */
export interface PlannedAlarm extends Partial<Omit<Letter, 'number'>> {
  readonly name?: string | undefined
  readonly afterMs: number
  /** The time is given by `at`, so `afterMs` may be negative. */
  readonly isAbsolute?: boolean
  /** The receiver of a message. Default: its sender. */
  readonly entity?: string | undefined
}

export interface Plan {
  readonly id?: string | undefined
  readonly pauseMs?: number
  readonly changes?: boolean
  readonly cancels?: readonly string[]
  readonly alarms?: readonly PlannedAlarm[]
  readonly forgets?: boolean
  readonly throws?: boolean
  /** It sends nothing to the topic of effects. */
  readonly isQuiet?: boolean
}

class Declined extends Error {}

/** Long ids soon need records of their own. */
export const longIdOf = (event: number): string => String(event).padEnd(250, '.')

/** Each migration adds its number to a list, so a state shows which have run, and how often. */
export function migrationsOf(shape: number, isLastBroken: boolean): readonly Migration[] {
  return Array.from({ length: shape }, (_, index) => (state: Applied): Applied => {
    if (isLastBroken && index === shape - 1) throw new Error('this migration is broken')
    return { ...state, migrated: [...(state.migrated ?? []), index] }
  })
}

/** The simulation waits for a timer that a jump of the clock has delayed by at most this long. */
const longestAwaitedMs = 30_000

export class Turns {
  readonly #world: FleetWorld
  readonly #life: FleetLife

  constructor(world: FleetWorld, life: FleetLife) {
    this.#world = world
    this.#life = life
  }

  readonly receive = (state: Applied, letter: Letter, turn: EntityTurn): void | Promise<void> => {
    // The promises that were ready in a process that has just been killed still run.
    if (this.#life.process.isDead) return new Promise(() => undefined)
    const throws = letter.kind === 'bad' || this.#world.clock.wallNow() < letter.failsUntil
    const plan = letter.kind === 'quiet' ? { isQuiet: true } : this.#drawWrite(0.25)
    const pauseMs = this.#world.setting.isSynchronous === true ? 0 : letter.pauseMs
    return this.#take({ ...plan, throws, pauseMs }, state, turn, letter.number).done
  }

  /** Resolves with whether it was answered. Once the world is whole, the default is a plain change. */
  async update(
    entity: Updatable<Applied> & { readonly name: string },
    plan: Plan = this.#draw(entity.name),
  ): Promise<boolean> {
    const { history, counts } = this.#world
    const { name: life, shape } = this.#life
    const request: TurnRequest = { entity: entity.name, life, shape, id: plan.id, began: history.events++ }
    history.requests.push(request)
    const change = (state: Applied, turn: EntityTurn): number | Promise<number> => {
      const { number, done } = this.#take(plan, state, turn, undefined)
      request.turn = number
      return done === undefined ? number : done.then(() => number)
    }
    const answer = await entity.update(change, { id: plan.id }).catch((error: unknown) => error as Error)
    request.ended = history.events++
    this.#world.denials.judge(`an update of ${life}`, answer)
    if (typeof answer === 'number') request.answer = answer
    else if (isCoordinationError(answer)) request.code = answer.code
    else if (!(answer instanceof Declined)) history.violations.push(`an update rejected without a code: ${answer}`)
    counts.note(`update: ${request.code ?? (request.turn === undefined ? 'repeat' : 'done')}`)
    this.#world.tell(`${life}: the update of ${entity.name} with turn ${request.turn} gives ${answer}`)
    return request.answer !== undefined
  }

  #take(plan: Plan, state: Applied, turn: EntityTurn, receives: number | undefined) {
    const { history, clock } = this.#world
    const { name: life, shape, process } = this.#life
    const { changes = false, forgets = false, throws = false, isQuiet = false, pauseMs = 0 } = plan
    const sawTimers = new Map<string, number>()
    for (const name of timerNames) {
      const timer = turn.timer(name)
      if (timer !== undefined) sawTimers.set(name, (timer.body as Letter).number)
    }
    const logged: LoggedTurn = {
      ...{ number: history.turns.length, entity: turn.name, life, shape, at: clock.wallNow(), receives },
      ...{ sawCalls: [...state.calls], sawMigrated: state.migrated ?? [], sawTimers, timerCalls: [] },
      ...{ changes, forgets, throws, hasEffect: !isQuiet },
    }
    const { number } = logged
    history.turns.push(logged)
    const what = receives === undefined ? 'updates' : `receives alarm ${receives}`
    this.#world.tell(`${life}: turn ${number} of ${turn.name} ${what}, and plans ${JSON.stringify(plan)}`)
    const apply = (): void => {
      if (changes) state.calls.push(number)
      if (!isQuiet) turn.send({ topic: effectsTopic, messages: [{ value: String(number) }] })
      for (const name of plan.cancels ?? []) {
        turn.cancelTimer(name)
        logged.timerCalls.push({ name, alarm: undefined })
      }
      for (const alarm of plan.alarms ?? []) this.#set(alarm, turn, logged)
      if (forgets) turn.forget()
      if (throws) throw new Declined(`turn ${number} fails`)
    }
    return { number, done: pauseMs === 0 ? void apply() : sleep(process, pauseMs).then(apply) }
  }

  #set(planned: PlannedAlarm, turn: EntityTurn, logged: LoggedTurn): void {
    const { history, clock, setting, brokerClocks } = this.#world
    const { name, afterMs, entity = turn.name, kind = 'plain', failsUntil = 0, pauseMs = 0 } = planned
    const body: Letter = { number: history.alarms.length, kind, failsUntil, pauseMs }
    const wantedAt = Math.floor(clock.wallNow() + afterMs)
    if (name === undefined) turn.send(this.#life.fleet.message(entity, body, { afterMs }))
    else {
      turn.setTimer(name, body, planned.isAbsolute === true ? { at: wantedAt } : { afterMs })
      logged.timerCalls.push({ name, alarm: body.number })
    }
    const dueAt = name === undefined ? undefined : turn.timer(name)?.dueAt
    const unnoticedMs = name === undefined || planned.isAbsolute === true ? 0 : this.#life.frozenMs
    const lateMs = (dueAt ?? 0) - wantedAt - Math.max(0, ...brokerClocks.aheadMs.values())
    const isLateByJump = lateMs > longestAwaitedMs && clock.monotonicNow() - this.#life.jumpedAt < setting.leaseMs
    const alarm: Alarm = { ...body, entity, name, setBy: logged.number, dueAt, wantedAt, unnoticedMs, isLateByJump }
    history.alarms.push(alarm)
    this.#world.tell(`turn ${logged.number} sets alarm ${alarm.number} of ${entity}, ${name ?? 'a message'}: ${dueAt}`)
  }

  #draw(entity: string): Plan {
    const { requests } = this.#world.history
    const pauseMs = this.#happens(0.25) ? 1 + this.#upTo(this.#happens(0.8) ? 100 : 800) : 0
    const newId = longIdOf(this.#world.history.events)
    if (this.#happens(0.2)) return { pauseMs, isQuiet: true, id: this.#happens(0.6) ? newId : undefined }
    const plan = { ...this.#drawWrite(0.55), pauseMs, throws: this.#happens(0.08) }
    if (plan.forgets === true || !this.#happens(0.5)) return plan
    const earlier = requests.findLast((request) => request.entity === entity && request.id !== undefined)
    return { ...plan, id: this.#happens(0.3) ? earlier?.id : newId }
  }

  #drawWrite(chanceOfAlarm: number): Plan {
    const { isByPartition } = this.#world
    const alarms: PlannedAlarm[] = []
    while (isByPartition && this.#happens(chanceOfAlarm / (1 + alarms.length / 2))) alarms.push(this.#drawAlarm())
    return {
      changes: !this.#happens(0.4),
      cancels: this.#happens(0.2) ? [this.#oneOf(timerNames)] : [],
      alarms,
      forgets: !this.#life.plantsOldData && this.#happens(0.06),
    }
  }

  #drawAlarm(): PlannedAlarm {
    const { clock, entities } = this.#world
    const afterMs = this.#upTo(this.#happens(0.7) ? 200 : 2_500)
    const pauseMs = this.#happens(0.15) ? 1 + this.#upTo(150) : 0
    if (this.#happens(0.3)) return { afterMs: this.#happens(0.3) ? 0 : afterMs, pauseMs, entity: this.#oneOf(entities) }
    const isAbsolute = this.#happens(0.4)
    return {
      name: this.#oneOf(timerNames),
      afterMs: isAbsolute ? afterMs - 50 : afterMs,
      isAbsolute,
      pauseMs,
      kind: this.#happens(0.04) ? 'bad' : 'plain',
      failsUntil: this.#happens(0.08) ? clock.wallNow() + afterMs + this.#upTo(500) : 0,
    }
  }

  #oneOf(names: readonly string[]): string {
    return names[this.#upTo(names.length)] ?? ''
  }

  #upTo(most: number): number {
    return Math.floor(this.#life.process.random() * most)
  }

  #happens(chance: number): boolean {
    return !this.#world.isWhole && this.#life.process.random() < chance
  }
}
