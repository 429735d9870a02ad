/** The checked code and options of a definition. */
import { badValueError, nameHint } from '../base/config-errors.js'
import { coordinationError } from '../base/errors.js'
import { defaultTopic } from '../client/internals.js'
import {
  type DurableOptions,
  type DurableSettings,
  durableSettingsOf,
  type EntityTurn,
} from '../fleet/durable/options.js'
import { type FleetName, parseFleetName } from '../format/fleet/names.js'
import { stateTopic } from '../format/fleet/state.js'
import { type AnyEntityOptions, checkOptionsOf } from './options.js'
import type { EntityInbox } from './types.js'

export type Method = (state: unknown, input: unknown, turn: EntityTurn) => unknown
export type Read = (state: unknown, input: unknown, inbox: EntityInbox) => unknown

export interface Behaviour {
  readonly fleet: FleetName
  readonly methods: ReadonlyMap<string, Method>
  readonly reads: ReadonlyMap<string, Read>
  readonly receive: Method | undefined
  readonly giveUp: Method | undefined
  /** The option of the fleet, and its checked form. `durableOf` adds the code that runs messages. */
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
  const durable = { ...stored, receive: () => undefined, retry } as DurableOptions<unknown>
  return { fleet, methods, reads, receive, giveUp, durable, settings: durableSettingsOf(durable, true) }
}

export function isDefinedIn(behaviour: Behaviour | undefined, name: string): boolean {
  return behaviour !== undefined && (behaviour.methods.has(name) || behaviour.reads.has(name))
}

export function unknownMethodError(fleet: string, method: string, known: Iterable<string>): Error {
  const message = `'${fleet}' has no method ${JSON.stringify(method.slice(0, 100))}; ${nameHint(method.slice(0, 100), new Set(known))}`
  return coordinationError('CONFIG', message, { option: 'method' })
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
