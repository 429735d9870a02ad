/** The states with which a world of `testEntities` begins. */

import { badValueError } from '../base/config-errors.js'
import { optionChecker } from '../base/option-checks.js'
import { anObject, aString, required, wholeNumber } from '../base/option-rules.js'
import { defaultTopic } from '../client/internals.js'
import { encodeState } from '../fleet/durable/turns/encoding.js'
import { producedRecords, statePlace } from '../fleet/durable/turns/state-records.js'
import { maxInt32 } from '../format/bytes.js'
import { parseEntityName, parseFleetName } from '../format/fleet/names.js'
import { stateHeaderFor, stateTopic } from '../format/fleet/state.js'
import type { ProducedRecord } from '../kafka/requests/record-types.js'

/** A state as an earlier version of your program has stored it. */
export interface StoredTestState {
  /** The entity's definition. */
  readonly definition: Readonly<Record<'name', string>>
  /** The entity's name. */
  readonly name: string
  /** How many migrations that version had. */
  readonly shape: number
  /** The state, which is stored as JSON. With a codec, give its encoded bytes. */
  readonly state: object
}

const checkStored = optionChecker<StoredTestState>(
  'stored',
  {
    definition: required(anObject),
    name: required(aString),
    shape: required(wholeNumber(0, maxInt32)),
    state: required(anObject),
  },
  { isNested: true },
)

/** Returns the records for the state topics of these fleets. @throws `CONFIG`, `SCHEMA` */
export function storedRecordsOf(
  all: readonly StoredTestState[],
  fleets: readonly string[],
): readonly { readonly fleet: string; readonly topic: string; readonly records: readonly ProducedRecord[] }[] {
  return all.map((stored) => {
    checkStored(stored)
    const { definition, name, shape, state } = stored
    if (!fleets.includes(definition.name))
      throw badValueError('stored.definition', definition.name, `one of ${fleets.join(', ')}`)
    const fleet = parseFleetName(definition.name)
    const [topic, entity] = [stateTopic(defaultTopic, fleet), parseEntityName(fleet, name)]
    const value = ArrayBuffer.isView(state)
      ? (state as Uint8Array)
      : encodeState({ codec: undefined }, { fleet, entity }, state)
    const record = { value, stateHeader: stateHeaderFor({ first: 0, next: 0, ids: [], shape }) }
    return { fleet, topic, records: producedRecords(statePlace({ topic, partitionCount: 1 }, entity), [record], 0n) }
  })
}
