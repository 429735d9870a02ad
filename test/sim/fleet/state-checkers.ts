/** Holds the raw state topic against the records of updates, and against what their callers were told. */
import type { FleetHistory, UpdateCall } from './history.js'
import { committedIn } from './ledger.js'
import { effectsTopic, statePartitions, stateTopic } from './names.js'
import type { Applied } from './updates.js'
import type { FleetWorld } from './world.js'

/** The calls that changed an entity between two tombstones, in their order. */
type Generation = readonly number[]

const textOf = (bytes: Uint8Array | null): string => new TextDecoder().decode(bytes ?? undefined)
const beginsWith = (list: Generation, start: Generation): boolean => start.every((one, index) => list[index] === one)

export function violationsOfState({ entities, logs, history }: FleetWorld): readonly string[] {
  const records = Array.from({ length: statePartitions }, (_, partition) => committedIn(logs.of(stateTopic, partition)))
    .flat()
    .sort((one, next) => Number(one.offset - next.offset))
  const effects = committedIn(logs.of(effectsTopic, 0)).map(({ value }) => Number(textOf(value)))
  return entities.flatMap((entity) => {
    const violations: string[] = []
    const generations: Generation[] = [[]]
    for (const { value, offset } of records.filter(({ key }) => textOf(key) === entity)) {
      if (value === null) generations.push([])
      else {
        const { calls }: Applied = JSON.parse(textOf(value))
        if (!beginsWith(calls, generations.pop() ?? []))
          violations.push(`the state of ${entity} at ${offset} loses updates`)
        generations.push(calls)
      }
    }
    const calls = [...history.updates.entries()].filter(([, call]) => call.entity === entity)
    return [
      ...violations,
      ...calls.flatMap(([number, call]) => [
        ...wronglyCommitted(number, call, generations.flat(), effects),
        ...wronglyAnswered(number, call, generations, history),
      ]),
      ...generations.flatMap((generation) => repeatedIds(generation, history)),
    ]
  })
}

/** A change is in the state and has its record, or neither. An answered one is there, and a rejected one is not. */
function wronglyCommitted(
  number: number,
  call: UpdateCall,
  applied: Generation,
  effects: Generation,
): readonly string[] {
  const [inState, records] = [applied, effects].map((list) => list.filter((one) => one === number).length)
  if (inState !== records) return [`update ${number} is ${inState} times in the state, and has ${records} records`]
  const mayCommit = call.kind === 'change' && call.runs > 0 && call.outcome !== 'rejected'
  const allowed = mayCommit ? (call.outcome === 'answered' ? [1] : [0, 1]) : [0]
  return allowed.includes(inState ?? 0)
    ? []
    : [`${call.kind} ${number} was ${call.outcome}, and is there ${inState} times`]
}

/** An answer rests on committed updates only, and on all that were answered before its call. */
function wronglyAnswered(
  number: number,
  { entity, id, runs, saw, began }: UpdateCall,
  generations: readonly Generation[],
  { updates, forgets }: FleetHistory,
): readonly string[] {
  if (saw === undefined) return []
  const seen = generations.findLastIndex((generation) => beginsWith(generation, saw))
  if (seen < 0) return [`the answer to update ${number} rests on ${saw}, which was not committed`]
  const endedBefore = (call: { readonly ended?: number } | undefined, event: number): boolean =>
    (call?.ended ?? Number.POSITIVE_INFINITY) < event
  const isForgotten = forgets.some(
    (forget) =>
      forget.entity === entity && endedBefore(forget, began) && endedBefore(updates[saw[0] ?? -1], forget.began),
  )
  if (isForgotten) return [`update ${number} saw state of ${entity} that was forgotten before`]
  if (runs === 0) return updates[saw.at(-1) ?? -1]?.id === id ? [] : [`update ${number} got the answer to another id`]
  const missed = generations
    .slice(seen)
    .flat()
    .find(
      (other) => !saw.includes(other) && updates[other]?.outcome === 'answered' && endedBefore(updates[other], began),
    )
  return missed === undefined ? [] : [`the answer to update ${number} is stale: it lacks ${missed}`]
}

function repeatedIds(generation: Generation, { updates }: FleetHistory): readonly string[] {
  const ids = generation.map((number) => updates[number]?.id)
  return generation.flatMap((number, index) =>
    ids[index] !== undefined && ids.indexOf(ids[index]) < index
      ? [`update ${number} ran for an id that was known`]
      : [],
  )
}
