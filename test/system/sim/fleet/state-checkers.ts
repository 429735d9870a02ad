/** Holds the raw state topic against the records of updates, and against what their callers were told. */
import type { Applied } from './codecs.js'
import type { FleetHistory, UpdateCall } from './history.js'
import { type Committed, committedIn, textOf } from './ledger.js'
import { effectsTopic, stateTopic } from './names.js'
import type { FleetWorld } from './world.js'

/** The calls that changed an entity between two tombstones, in their order. */
type Generation = readonly number[]

/** Append times and the ages of stored ids are whole ms. */
const roundingMs = 2

const beginsWith = (list: Generation, start: Generation): boolean => start.every((one, index) => list[index] === one)

export function violationsOfState(world: FleetWorld): readonly string[] {
  const { entities, logs, history, setting } = world
  const records = Array.from({ length: setting.statePartitions }, (_, partition) =>
    committedIn(logs.of(stateTopic, partition)),
  )
    .flat()
    .sort((one, next) => Number(one.offset - next.offset))
  const effects = committedIn(logs.of(effectsTopic, 0)).map(({ value }) => Number(textOf(value)))
  return entities.flatMap((entity) => {
    const violations: string[] = []
    const generations: Generation[] = [[]]
    const ofEntity = records.filter(({ key }) => textOf(key) === entity)
    const committedAt = new Map<number, number>()
    for (const record of ofEntity) {
      const { value, offset } = record
      if (value === null) generations.push([])
      else {
        const { calls }: Applied = JSON.parse(textOf(value))
        if (!beginsWith(calls, generations.pop() ?? []))
          violations.push(`the state of ${entity} at ${offset} loses updates`)
        generations.push(calls)
        for (const call of calls) if (!committedAt.has(call)) committedAt.set(call, commitTimeOf(record, history))
      }
    }
    const calls = [...history.updates.entries()].filter(([, call]) => call.entity === entity)
    for (const [, call] of calls) countRepeat(call, committedAt, world)
    return [
      ...violations,
      ...rewritten(entity, ofEntity),
      ...calls.flatMap(([number, call]) => [
        ...wronglyCommitted(number, call, generations.flat(), effects),
        ...wronglyAnswered(number, call, generations, history),
      ]),
      ...generations.flatMap((generation) => repeatedIds(generation, committedAt, world)),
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

/** No later than the coordinator's decision: the first EndTxn behind the record may have been lost, and the marker follows it. */
function commitTimeOf({ producerId, appendedAt, markedAt }: Committed, { transactionEnds }: FleetHistory): number {
  return Math.min(markedAt, transactionEnds.get(producerId)?.find((at) => at >= appendedAt) ?? appendedAt)
}

/** A repeat that is called within `idMs` of the first one's commit runs nothing, however late it leaves the queue. */
function repeatedIds(
  generation: Generation,
  committedAt: ReadonlyMap<number, number>,
  { history, setting, counts, brokerClocks }: FleetWorld,
): readonly string[] {
  const ids = generation.map((number) => history.updates[number]?.id)
  return generation.flatMap((number, index) => {
    const call = history.updates[number]
    const first = generation[ids.slice(0, index).lastIndexOf(call?.id)]
    if (call?.id === undefined || first === undefined) return []
    if (call.hadNoClock === true && history.updates[first]?.life !== call.life) return []
    const firstAt = committedAt.get(first) ?? 0
    const afterMs = call.calledAt - firstAt
    const hiddenMs = brokerClocks.hiddenOf(firstAt - (history.updates[first]?.ranAt ?? firstAt))
    if (afterMs <= setting.idMs - roundingMs - hiddenMs) {
      return [`update ${number} ran for the id of ${first}, though called ${afterMs.toFixed(0)} ms after its commit`]
    }
    counts.note('id: ran again after idMs')
    return []
  })
}

/** Counts the repeats that were hard to recognise, and ran nothing. */
function countRepeat(
  { runs, saw, life, calledAt, endedAt = 0 }: UpdateCall,
  committedAt: ReadonlyMap<number, number>,
  { history, setting, counts, brokerClocks }: FleetWorld,
): void {
  const first = runs === 0 ? saw?.at(-1) : undefined
  if (first === undefined) return
  const expiresAt = (committedAt.get(first) ?? 0) + setting.idMs
  if (calledAt > expiresAt) return
  if (endedAt > expiresAt) counts.note('id: a repeat waited past idMs')
  if (brokerClocks.differ && history.updates[first]?.life !== life) counts.note('id: loaded under differing clocks')
}

/** A state that no update has changed keeps its bytes, and so the fields that its writer's codec does not know. */
function rewritten(entity: string, records: readonly Committed[]): readonly string[] {
  return records.flatMap(({ value, offset }, index) => {
    const earlier = records[index - 1]?.value
    if (!earlier || !value) return []
    const [before, after] = [textOf(earlier), textOf(value)]
    const [was, is]: [Applied, Applied] = [JSON.parse(before), JSON.parse(after)]
    if (before === after || was.calls.length !== is.calls.length) return []
    if (was.receives?.length !== is.receives?.length) return []
    const harm = typeof was.last === 'number' && was.last !== is.last ? 'lost a field' : 'got other bytes'
    return [`the state of ${entity} at ${offset} ${harm}, and no update had changed it`]
  })
}
