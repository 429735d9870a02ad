/** Decodes stored state, and brings it to the shape that this process works on. */
import { coordinationError, thrownMessage } from '../../base/errors.js'
import type { Runtime } from '../../base/runtime.js'
import { decodeState, type EntityNames, isThenable, named, type ShapedState } from './encoding.js'
import type { DurableSettings, Migration } from './options.js'

const refusalMemoryMs = 60_000

/**
 * Remembers the last state that could not be brought to this process's shape. After a rollback each of many entities
 * may fail only once, between the successes of others, so no run of failures would show it.
 */
export class ShapeRefusals {
  readonly #runtime: Runtime
  #last: { readonly message: string; readonly at: number } | undefined

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  get problem(): string | undefined {
    const last = this.#last
    return last !== undefined && this.#runtime.monotonicNow() - last.at < refusalMemoryMs ? last.message : undefined
  }

  /** Returns whether the refusal is the first for a while. */
  note(message: string): boolean {
    const isFirst = this.problem === undefined
    this.#last = { message, at: this.#runtime.monotonicNow() }
    return isFirst
  }
}

/** Returns a promise only if the codec does. @throws `SCHEMA`; as `decodeState` */
export function currentState(
  settings: Pick<DurableSettings, 'codec' | 'migrations'>,
  names: EntityNames,
  { encoded, shape }: Pick<ShapedState, 'encoded' | 'shape'>,
): object | Promise<object> {
  const { migrations } = settings
  if (shape > migrations.length) {
    const message = `The state of ${named(names)} has shape ${shape}, and this process knows only shape ${migrations.length}; deploy code with ${shape} or more durable.migrations. Nothing is lost until then`
    throw coordinationError('SCHEMA', message, names)
  }
  const state = decodeState(settings, names, encoded)
  if (shape === migrations.length) return state
  const migrate = (decoded: object): object => migrated(migrations, names, shape, decoded)
  return state instanceof Promise ? state.then(migrate) : migrate(state)
}

function migrated(migrations: readonly Migration[], names: EntityNames, shape: number, stored: object): object {
  let state = stored
  for (const [index, migration] of migrations.entries()) {
    if (index < shape) continue
    try {
      state = checked(migration(state as never))
    } catch (cause) {
      const message = `The state of ${named(names)} cannot be migrated from shape ${shape} to shape ${migrations.length}, because durable.migrations[${index}] has failed: ${thrownMessage(cause)}. Deploy a corrected migration; nothing is lost until then`
      throw coordinationError('SCHEMA', message, names, { cause })
    }
  }
  return state
}

function checked(result: unknown): object {
  if (isThenable(result)) {
    Promise.resolve(result).catch(() => undefined)
    throw new Error('it returned a promise, and must be synchronous')
  }
  if (typeof result === 'object' && result !== null) return result
  throw new Error(
    `it returned ${result === undefined ? 'nothing' : 'no object or list'}, and must return the new state`,
  )
}
