/** Decodes stored state, and brings it to the shape that this process works on. */
import { coordinationError } from '../../../base/errors.js'
import type { Runtime } from '../../../base/runtime.js'
import { thrownText } from '../../../base/thrown.js'
import { checkedState } from '../migrations.js'
import type { DurableSettings } from '../options.js'
import { decodeState, type Encoded, type EntityNames, encodeMigrated, named, type ShapedState } from './encoding.js'

type ShapeSettings = Pick<DurableSettings, 'codec' | 'migrations'>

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
  trackRefusal(message: string): boolean {
    const isFirst = this.problem === undefined
    this.#last = { message, at: this.#runtime.monotonicNow() }
    return isFirst
  }
}

/** Returns a promise only if the codec does. @throws `SCHEMA`; as `decodeState` */
export function currentState(
  settings: ShapeSettings,
  names: EntityNames,
  { encoded, shape }: Pick<ShapedState, 'encoded' | 'shape'>,
): object | Promise<object> {
  const { migrations } = settings
  if (shape > migrations.length) {
    const message = `The state of ${named(names)} has state version (shape) ${shape}, and this process knows only version ${migrations.length}; deploy code with ${shape} or more migrations. Nothing is lost until then`
    throw coordinationError('SCHEMA', message, names)
  }
  const state = decodeState(settings, names, encoded)
  if (shape === migrations.length) return state
  // A migration may return objects that are frozen, or that all entities share. The function must get a copy.
  const migrate = (old: object): object => decodeState(settings, names, migrated(settings, names, shape, old))
  return state instanceof Promise ? state.then(migrate) : migrate(state)
}

function migrated(settings: ShapeSettings, names: EntityNames, shape: number, stored: object): Encoded {
  const { migrations } = settings
  let state = stored
  let step = ''
  try {
    for (const [index, migration] of migrations.entries()) {
      if (index < shape) continue
      step = `migrations[${index}] has failed`
      state = checkedState(migration(state as never))
    }
    step = 'the result of migrations cannot be encoded'
    return encodeMigrated(settings, state)
  } catch (cause) {
    const message = `The state of ${named(names)} cannot be migrated from state version ${shape} to ${migrations.length}, because ${step}: ${thrownText(cause)}. Deploy a corrected migration; nothing is lost until then`
    throw coordinationError('SCHEMA', message, names, { cause })
  }
}
