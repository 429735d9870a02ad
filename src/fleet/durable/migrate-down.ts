/** Brings a state to the oldest shape from which a load would give the same state back. Pure. */
import { thrownMessage } from '../../base/errors.js'
import { maxPathLength, stateJson, stepTo } from './json-faults.js'
import { checkedState, type MigrationSettings } from './migrations.js'

export interface OlderState {
  readonly encoded: string
  readonly shape: number
  /** Set if the shape is above `storedShape`. */
  readonly whyIrreversible?: string
}

export function migrateDown(settings: MigrationSettings, newest: string, maxBytes: number): OlderState {
  let refusal: Pick<OlderState, 'whyIrreversible'> | undefined
  for (let shape = settings.storedShape; shape < settings.migrations.length; shape++) {
    const older = inShape(settings, shape, newest, maxBytes)
    if (typeof older === 'string') return { encoded: older, shape, ...refusal }
    refusal = older
  }
  return { encoded: newest, shape: settings.migrations.length, ...refusal }
}

/** Takes and returns JSON, so that each direction works on its own copy. */
function inShape(
  { migrations, downs }: MigrationSettings,
  shape: number,
  newest: string,
  maxBytes: number,
): string | { readonly whyIrreversible: string } {
  let direction = 'down'
  try {
    const older = through(downs.slice(0, migrations.length - shape), newest)
    if (3 * older.length > maxBytes && Buffer.byteLength(older) > maxBytes) {
      return { whyIrreversible: `the result of down has more than ${maxBytes} bytes` }
    }
    direction = 'up'
    const again = through(migrations.slice(shape), older)
    const path = again === newest ? undefined : firstDifference(JSON.parse(newest), JSON.parse(again))
    if (path === undefined) return older
    return { whyIrreversible: `down and then up would change state${path.slice(0, maxPathLength)}` }
  } catch (error) {
    return { whyIrreversible: `${direction} has failed: ${thrownMessage(error)}` }
  }
}

function through(steps: MigrationSettings['migrations'], json: string): string {
  return stateJson(steps.reduce<object>((state, step) => checkedState(step(state as never)), JSON.parse(json)))
}

/** The path at which two JSON values differ. The order of keys does not count, because renaming a field changes it. */
function firstDifference(a: unknown, b: unknown): string | undefined {
  if (a === b) return undefined
  if (typeof a !== 'object' || typeof b !== 'object' || !a || !b || Array.isArray(a) !== Array.isArray(b)) return ''
  const stepOf = (key: string): string => (Array.isArray(a) ? `[${key}]` : stepTo(key))
  for (const key of Object.keys(a)) {
    const rest = Object.hasOwn(b, key) ? firstDifference(Reflect.get(a, key), Reflect.get(b, key)) : ''
    if (rest !== undefined) return stepOf(key) + rest
  }
  const added = Object.keys(b).find((key) => !Object.hasOwn(a, key))
  return added === undefined ? undefined : stepOf(added)
}
