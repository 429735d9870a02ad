/**
 * Callers of `update` in the world of a durable fleet. An entity's state lists the numbers of the calls that changed it, so
 * each answer shows all that it rests on.
 */
import { sleep } from '../../../../src/base/runtime.js'
import type { EntityTurn, Updatable } from '../../../../src/fleet/index.js'
import { isCoordinationError } from '../../../../src/index.js'
import type { SimulatedProcess } from '../../../support/simulated-process.js'
import { type Applied, truncated, type Version } from './codecs.js'
import type { UpdateCall } from './history.js'
import type { Post } from './messages/post.js'
import { effectsTopic } from './names.js'
import type { Vices } from './vices.js'
import type { FleetWorld } from './world.js'

type Entity = Updatable<Applied> & { readonly name: string; readonly term: bigint }

class Declined extends Error {
  readonly saw: readonly number[]

  constructor(saw: readonly number[]) {
    super('declined')
    this.saw = saw
  }
}

export class Updater {
  readonly #world: FleetWorld
  readonly #process: SimulatedProcess
  readonly #version: Version
  readonly #post: Post
  readonly #vices: Vices
  /** By entity and term, the last call whose function has begun. */
  readonly #last = new Map<string, { readonly number: number; readonly turn: EntityTurn; isRunning: boolean }>()

  constructor(world: FleetWorld, process: SimulatedProcess, version: Version, post: Post, vices: Vices) {
    this.#world = world
    this.#process = process
    this.#version = version
    this.#post = post
    this.#vices = vices
  }

  /** Resolves with whether it was answered. Once the world is whole, it is a plain change. */
  async update(entity: Entity): Promise<boolean> {
    const { history, counts, clock } = this.#world
    const kind = this.#kind()
    const id = this.#idFor(entity.name, kind)
    const call: UpdateCall = {
      entity: entity.name,
      life: this.#process.name,
      kind,
      id,
      began: history.events++,
      calledAt: clock.wallNow() + this.#process.busyMs,
      outcome: 'unknown',
      runs: 0,
    }
    const number = history.updates.push(call) - 1
    const pauseMs = this.#happens(0.03) ? 3_000 : this.#happens(0.2) ? 50 : 0
    const vice = this.#vices.draw(0.015)
    const change = (state: Applied, turn: EntityTurn): number[] | Promise<number[]> => {
      const end = this.#begin(`${entity.name} ${entity.term}`, number, call, turn)
      const apply = (): number[] => {
        end()
        if (truncated.has(state)) counts.note(`codec: ${kind} without a stored field`)
        if (kind === 'keep' && id === undefined) turn.send({ topic: effectsTopic, messages: [{ value: 'kept' }] })
        if (kind === 'read' || kind === 'keep') return state.calls
        const saw = [...state.calls]
        state.calls.push(number)
        if (this.#version !== 'old') state.last = number
        turn.send({ topic: effectsTopic, messages: [{ value: String(number) }] })
        if (this.#world.kind === 'messages') this.#post.sendIn(turn, String(number))
        if (kind === 'throw') throw new Declined(saw)
        return state.calls
      }
      if (vice !== undefined) return this.#vices.indulge('update', vice, turn.signal).then(apply)
      return pauseMs === 0 ? apply() : sleep(this.#process, this.#process.random() * pauseMs).then(apply)
    }
    const answer = await entity.update(change, { id }).catch((error: unknown) => error as Error)
    call.ended = history.events++
    call.endedAt = clock.wallNow()
    if (Array.isArray(answer) || answer instanceof Declined) {
      call.saw = answer instanceof Declined ? answer.saw : answer
      call.outcome = 'answered'
      counts.note(`update: ${call.runs === 0 ? 'repeat' : kind}`)
    } else if (isCoordinationError(answer)) {
      this.#world.denials.judge(`update ${number}`, answer)
      if (answer.code !== 'COMMIT_UNKNOWN') call.outcome = 'rejected'
      counts.note(`update: ${answer.code}`)
    } else history.violations.push(`update ${number} rejected without a code: ${answer}`)
    this.#world.tell(`${this.#process.name}: ${kind} ${number} of ${entity.name} gives ${answer}`)
    return call.outcome === 'answered'
  }

  #kind(): UpdateCall['kind'] {
    if (this.#happens(0.3)) return this.#happens(0.25) ? 'keep' : 'read'
    return this.#happens(0.15) ? 'throw' : 'change'
  }

  #idFor(entity: string, kind: UpdateCall['kind']): string | undefined {
    const { updates } = this.#world.history
    if (kind !== 'change') return kind === 'keep' && this.#happens(0.5) ? `kept ${updates.length}` : undefined
    const earlier = updates.filter((call) => call.entity === entity && call.kind === kind && call.id !== undefined)
    if (this.#happens(0.3)) return earlier[Math.floor(this.#process.random() ** 0.3 * earlier.length)]?.id
    // Long ids soon need records of their own.
    return this.#happens(0.6) ? String(updates.length).padEnd(150, '.') : undefined
  }

  #begin(term: string, number: number, call: UpdateCall, turn: EntityTurn): () => void {
    const { violations } = this.#world.history
    const before = this.#last.get(term)
    // Two lives of an entity can share a term: that of its partition, or its own after a `forget`. A function that the
    // first has cut off may run on.
    const isGivenUp = before?.turn.signal.aborted === true
    if (before?.isRunning === true && !isGivenUp)
      violations.push(`the function of update ${number} overlaps that of ${before.number}`)
    if ((before?.number ?? -1) > number) violations.push(`update ${number} ran after ${before?.number}`)
    if (++call.runs > 1) violations.push(`the function of update ${number} ran twice`)
    call.ranAt = this.#world.clock.wallNow()
    call.hadNoClock = this.#world.hasNoClock
    const running = { number, turn, isRunning: true }
    this.#last.set(term, running)
    return () => {
      running.isRunning = false
    }
  }

  #happens(chance: number): boolean {
    return !this.#world.isWhole && this.#process.random() < chance
  }
}
