/** `defineEntity`, and `connect` for a process that has only a definition's type. */
import { coordinationError } from '../base/errors.js'
import { noOptions } from '../base/option-checks.js'
import { defaultTopic, type MessageRecord } from '../client/internals.js'
import { Fleet, type Migration, type ReversibleMigration } from '../fleet/index.js'
import { messageRecord } from '../fleet/messages/message-record.js'
import { checkOptionsOf as checkFleetOptionsOf } from '../fleet/option-tables.js'
import { methodBody, trusted } from '../format/fleet/method-body.js'
import { type Behaviour, behaviourOf, unknownMethodError } from './behaviour.js'
import { type AnyEntityOptions, checkOptionsOf } from './options.js'
import { durableOf } from './owner/delivery.js'
import { entitiesOf, runHostOf, serve } from './serve.js'
import { stubOf } from './stubs.js'
import type { ConnectOptions, EntitiesOf, EntityDefinition, EntityOptions } from './types.js'

/**
 * Defines a kind of entity: its first state, and its methods. It contacts nothing.
 *
 * @example
 * ```ts
 * import { defineEntity } from 'mandate/entities'
 *
 * const Account = defineEntity({
 *   name: 'accounts',
 *   initial: () => ({ balance: 0 }),
 *   methods: { deposit: (state, amount: number) => (state.balance += amount) },
 *   reads: { balance: (state) => state.balance },
 * })
 * const accounts = await Account.serve({ client })
 * console.log(await accounts.get('carol').deposit(25))
 * ```
 * @throws `CONFIG` for a bad option.
 */
export function defineEntity<
  State,
  M = object,
  R = object,
  Body = never,
  // The empty tuple makes the compiler infer a tuple. TypeScript 5.2 does not do so for a `const` parameter.
  Chain extends readonly [] | readonly (Migration | ReversibleMigration)[] = readonly (
    | Migration
    | ReversibleMigration
  )[],
  Known = unknown,
>(options: EntityOptions<State, M, R, Body, Chain, Known>): EntityDefinition<State, M, R>
export function defineEntity(options: object): object {
  const behaviour = behaviourOf(options as AnyEntityOptions)
  const { fleet } = behaviour
  const target = { fleet, durable: behaviour.settings }
  return {
    name: fleet,
    serve: (given) => serve(behaviour, given),
    connect(given) {
      checkOptionsOf.connect(given)
      const durable = durableOf(runHostOf(behaviour, given))
      return entitiesOf(new Fleet({ client: given.client, name: fleet, durable }), given, behaviour)
    },
    message(entity, given = noOptions) {
      checkFleetOptionsOf.message(given)
      return makersOf(behaviour, (body): MessageRecord => {
        const { topic, messages } = messageRecord(defaultTopic, target, entity, body, given)
        return { topic, messages, isMessage: true, fleet }
      })
    },
    timer: makersOf(behaviour, trusted),
  } satisfies EntityDefinition<unknown, unknown, unknown>
}

/**
 * Does what a definition's `connect` does, for a process that has only the definition's type.
 *
 * @example
 * ```ts
 * import { connect, type EntityDefinition } from 'mandate/entities'
 *
 * // In a service: import type { Account } from './account.js'
 * declare const Account: EntityDefinition<object, { deposit(state: object, amount: number): number }, object>
 *
 * const accounts = connect<typeof Account>({ client, name: 'accounts' })
 * await accounts.get('carol').deposit(25)
 * ```
 * @throws `CONFIG` for a bad option.
 */
export function connect<Definition extends Pick<EntityDefinition<unknown, unknown, unknown>, 'name'> = never>(
  options: ConnectOptions & {
    /** The `name` of the definition. */
    readonly name: string
  },
): [Definition] extends [never] ? 'Name the definition, as in connect<typeof Account>(options)' : EntitiesOf<Definition>
export function connect(options: ConnectOptions & { readonly name: string }): unknown {
  checkOptionsOf.connectByName(options)
  const { client, name } = options
  return entitiesOf(new Fleet({ client, name, placement: 'partition' }), options)
}

/** A message that no member can receive would hold up its entity, so a wrong name is refused here. */
function makersOf({ fleet, methods }: Behaviour, make: (body: object) => unknown): object {
  const makerOf =
    (method: string) =>
    (input: unknown, ...rest: readonly unknown[]): unknown => {
      if (!methods.has(method)) throw unknownMethodError(fleet, method, methods.keys())
      // `map` passes two further arguments.
      if (rest.length !== 1) return make(methodBody(method, input))
      const message = `${method} of '${fleet}' takes one input; put several values into one object, and give afterMs to message() or setTimer()`
      throw coordinationError('CONFIG', message, { option: 'input' })
    }
  return stubOf((name) => (name === 'toJSON' && !methods.has(name) ? undefined : makerOf(name)))
}
