/** The code of a definition. A call, a message and a timer all run it through `run`. */
import { badValueError, nameHint } from '../base/config-errors.js'
import { coordinationError, retriableError } from '../base/errors.js'
import { defaultTopic } from '../client/internals.js'
import { isThenable } from '../fleet/durable/encoding.js'
import {
  type DurableOptions,
  type DurableSettings,
  durableSettingsOf,
  type EntityTurn,
  type FailedMessage,
  optionsOfDefinitions,
} from '../fleet/durable/options.js'
import { UpdateTurn } from '../fleet/durable/turn.js'
import type { MethodRules } from '../fleet/durable/update.js'
import { instructionIn } from '../format/fleet/method-body.js'
import { type FleetName, parseFleetName } from '../format/fleet/names.js'
import { stateTopic } from '../format/fleet/state.js'
import { eraseIfUnused, keepEntity, resetEntity } from './forgetting.js'
import { type AnyEntityOptions, checkOptionsOf } from './options.js'
import type { EntityInbox } from './types.js'

export type Method = (state: unknown, input: unknown, turn: UpdateTurn) => unknown
export type Read = (state: unknown, input: unknown, inbox: EntityInbox) => unknown

export interface Behaviour extends MethodRules {
  readonly fleet: FleetName
  readonly methods: ReadonlyMap<string, Method>
  readonly reads: ReadonlyMap<string, Read>
  readonly receive: Method | undefined
  /** The option of the fleet, and its checked form. */
  readonly durable: DurableOptions<unknown>
  readonly settings: DurableSettings
}

/** @throws `CONFIG` */
export function behaviourOf(options: AnyEntityOptions): Behaviour {
  checkOptionsOf.define(options)
  const { name, methods: givenMethods, reads: givenReads = {}, receive: givenReceive, retry, ...stored } = options
  const fleet = parseFleetName(name)
  stateTopic(defaultTopic, fleet)
  const [methods, reads] = [functionsOf<Method>('methods', givenMethods), functionsOf<Read>('reads', givenReads)]
  const twice = [...reads.keys()].find((read) => methods.has(read))
  if (twice !== undefined) throw badValueError('reads', twice, 'a name that no method has')
  const receive = givenReceive as Method | undefined
  const giveUp = retry?.giveUp as Method | undefined
  const durable: DurableOptions<unknown> = {
    ...stored,
    receive: (state: unknown, body: unknown, turn: EntityTurn) => deliver(behaviour, state, body, turn as UpdateTurn),
    retry: retry && {
      ...retry,
      // The fleet refuses what is no function.
      giveUp:
        typeof giveUp === 'function'
          ? (state: unknown, { body, ...failure }: FailedMessage, turn: EntityTurn) =>
              deliver(behaviour, state, body, turn as UpdateTurn, { giveUp, failure })
          : giveUp,
    },
  }
  optionsOfDefinitions.add(durable)
  const checkTimerBody = (body: unknown): void => {
    const instruction = instructionIn(body)
    if (instruction?.kind === 'method' ? methods.has(instruction.method) : (instruction ?? receive)) return
    const wanted = `a method of '${fleet}', as its definition's timer.${[...methods.keys()][0] ?? 'method'}() returns it`
    throw badValueError('body', instruction?.kind === 'method' ? instruction.method : body, wanted)
  }
  const behaviour: Behaviour = {
    fleet,
    methods,
    reads,
    receive,
    durable,
    settings: durableSettingsOf(durable, true),
    checkTimerBody,
  }
  return behaviour
}

/** Returns a promise only if the method does. */
export function run(behaviour: Behaviour, method: Method, state: unknown, input: unknown, turn: UpdateTurn): unknown {
  const update = UpdateTurn.updateOf(turn)
  const end = (result: unknown): unknown => {
    if (update.forgets) resetEntity(behaviour, turn)
    return result
  }
  update.methodRules = behaviour
  keepEntity(turn)
  const result = method(state, input, turn)
  if (!isThenable(result)) return end(result)
  // An async method may have outside effects, and a crash must repeat only the last of them.
  update.holdsMessages = method !== behaviour.receive
  return Promise.resolve(result).then(end)
}

export function unknownMethodError(fleet: string, method: string, known: Iterable<string>): Error {
  const message = `'${fleet}' has no method ${JSON.stringify(method.slice(0, 100))}; ${nameHint(method.slice(0, 100), new Set(known))}`
  return coordinationError('CONFIG', message, { option: 'method' })
}

interface LastResort {
  readonly giveUp: Method
  readonly failure: Omit<FailedMessage, 'body'>
}

/** With `last`, the message is given up in place of being received. */
function deliver(behaviour: Behaviour, state: unknown, body: unknown, turn: UpdateTurn, last?: LastResort): unknown {
  const instruction = instructionIn(body)
  if (instruction?.kind === 'erase') return eraseIfUnused(turn, instruction.digest)
  if (instruction?.kind === 'unknown') throw notDeployedError(behaviour, 'code for this body')
  const handler = instruction ? behaviour.methods.get(instruction.method) : behaviour.receive
  if (handler === undefined) {
    const missing = instruction
      ? `method ${JSON.stringify(instruction.method)}`
      : '`receive` for a body that names no method'
    throw notDeployedError(behaviour, missing)
  }
  if (last === undefined) return run(behaviour, handler, state, instruction ? instruction.input : body, turn)
  const message = instruction ? { method: instruction.method, input: instruction.input } : { body }
  return run(behaviour, last.giveUp, state, { ...message, ...last.failure }, turn)
}

/** The sender may be ahead in a deploy. A retriable error does not count against the message, so nothing gives it up. */
function notDeployedError({ fleet }: Behaviour, missing: string): Error {
  return retriableError(`This process's definition of '${fleet}' has no ${missing}; deploy code that has it`)
}

function functionsOf<F>(option: string, given: object): ReadonlyMap<string, F> {
  return new Map(
    Object.entries(given).map(([name, value]: [string, unknown]) => {
      if (typeof value !== 'function') throw badValueError(`${option}.${name}`, value, 'a function')
      if (name === 'then') throw badValueError(option, name, 'another name, because `await` would call it')
      return [name, value.bind(given)]
    }),
  )
}
