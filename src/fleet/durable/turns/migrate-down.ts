/** Brings a state to the oldest shape from which a load would give the same state back. Pure. */
import { thrownText } from '../../../base/thrown.js'
import { checkedState, type MigrationSettings } from '../migrations.js'
import { differences } from './differences.js'
import { maxPathLength, stateJson } from './json-faults.js'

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
    const [first] = again === newest ? [] : differences(JSON.parse(newest), JSON.parse(again))
    if (first === undefined) return older
    return { whyIrreversible: `down and then up would change state${first.path.slice(0, maxPathLength)}` }
  } catch (error) {
    return { whyIrreversible: `${direction} has failed: ${thrownText(error)}` }
  }
}

function through(steps: MigrationSettings['migrations'], json: string): string {
  return stateJson(steps.reduce<object>((state, step) => checkedState(step(state as never)), JSON.parse(json)))
}
