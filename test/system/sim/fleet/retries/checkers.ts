/** Holds the runs of the world `retries` against the committed records, and against the stored states. */

import { discardOutcomeHeader } from '../../../../../src/format/fleet/message.js'
import { headerValue } from '../../../../../src/format/headers.js'
import { textOf } from '../ledger.js'
import { shapeOf, stateRecords } from '../lifecycle/log.js'
import type { FleetWorld } from '../world.js'
import type { State } from './definition.js'
import { committedRuns, nameOf, type Parcel, type Run, runsFor, sentBy } from './history.js'
import { violationsOfPolicy } from './policy.js'

export function violationsOfRetries(world: FleetWorld): readonly string[] {
  const { runs } = world.history
  const committed = committedRuns(world)
  const sent = sentBy(committed)
  const ofOwners = runs.filter((run) => !isOfFormerOwner(run, runs))
  const outsideCalls = ofOwners.filter((run) => run.isAsync && !repeatsSyncRun(run, runs))
  for (const { kind } of committed) world.counts.note(`${kind}: committed`)
  return [
    ...sent.flatMap((parcel) => notOnce(parcel, committed)),
    ...outOfOrder(committed, sent, 'took effect'),
    ...outOfOrder(outsideCalls, sent, 'was seen outside'),
    ...runs.flatMap((run) => aheadOfCommit(run, runs, committed)),
    ...violationsOfPolicy(world, sent, ofOwners),
    ...lostChanges(committed, world),
    ...wronglyShaped(world),
    ...lostRepairs(world),
  ]
}

function isOfFormerOwner({ entity, number, term }: Run, runs: readonly Run[]): boolean {
  return runs.some((other) => other.entity === entity && other.number < number && other.term > term)
}

/** A message that hangs by chance is async in only some runs. Later messages need not wait for the commit of its other runs. */
function repeatsSyncRun({ parcels: [parcel], number }: Run, runs: readonly Run[]): boolean {
  const last = parcel && runsFor(parcel, runs.slice(0, number)).at(-1)
  return last?.isAsync === false && last.hasThrown !== true && last.postponedMs === undefined
}

function notOnce(parcel: Parcel, committed: readonly Run[]): readonly string[] {
  const ends = runsFor(parcel, committed)
  if (ends.length !== 1) return [`parcel ${parcel.number} took effect or was given up ${ends.length} times`]
  return ends
    .filter(({ hasThrown, postponedMs }) => hasThrown ?? postponedMs)
    .map((run) => `${nameOf(run)} threw or postponed, and took effect`)
}

/** Timers have no order among messages. */
function outOfOrder(runs: readonly Run[], sent: readonly Parcel[], what: string): readonly string[] {
  const newest = new Map<string, number>()
  return runs.flatMap((run) => {
    const [parcel] = run.parcels
    if (run.kind === 'post' || parcel?.by === 'timer') return []
    const [place, before = 0] = [sent.findIndex(({ number }) => number === parcel?.number), newest.get(run.entity)]
    newest.set(run.entity, place)
    return place < before ? [`${nameOf(run)} ${what} after parcel ${sent[before]?.number}`] : []
  })
}

/** A message that has waited for the commit of an async method never sees a change of one that is then lost. */
function aheadOfCommit(run: Run, runs: readonly Run[], committed: readonly Run[]): readonly string[] {
  if (run.kind === 'post') return []
  return run.saw
    .flatMap((number) => runs[number] ?? [])
    .filter((seen) => seen.isAsync && !committed.includes(seen))
    .map((seen) => `${nameOf(run)} did not wait for the commit of ${nameOf(seen)}`)
}

function lostChanges(committed: readonly Run[], { counts }: FleetWorld): readonly string[] {
  const newest = new Map<string, Run>()
  return committed.flatMap((run) => {
    const last = newest.get(run.entity)
    newest.set(run.entity, run)
    if (last && last.life.release !== run.life.release)
      counts.note(`state: ${last.life.release} to ${run.life.release}`)
    const left = JSON.stringify(last ? [[...last.saw, last.number], last.note] : [[], null])
    const saw = JSON.stringify([run.saw, run.sawNote])
    return saw === left ? [] : [`${nameOf(run)} saw ${saw}, and the turn before it left ${left}`]
  })
}

function wronglyShaped(world: FleetWorld): readonly string[] {
  const states = stateRecords(world).filter(({ key, value }) => value !== null && !textOf(key).startsWith('/'))
  return states.flatMap((record) => {
    const { runs, log }: State = JSON.parse(textOf(record.value))
    const run = world.history.runs[(runs ?? log)?.at(-1) ?? -1]
    if (run === undefined) return []
    if (run.life.release === 'reversible' && run.note !== null) world.counts.note('state: failed the round trip')
    const wanted = Number(run.life.release === 'final' || run.note !== null)
    if (shapeOf(record) === wanted && Number(runs === undefined) === wanted) return []
    return [`${nameOf(run)} stored ${textOf(record.value)} as shape ${shapeOf(record)}, wanted shape ${wanted}`]
  })
}

/** `lostChanges` finds an update that a repair has overwritten. */
function lostRepairs(world: FleetWorld): readonly string[] {
  const records = stateRecords(world)
  return world.entities.flatMap((entity) => {
    const outcomes = records
      .filter(({ key, value }) => value === null && textOf(key).startsWith('/c/') && textOf(key).endsWith(`/${entity}`))
      .map(({ headers }) => textOf(headerValue(headers, discardOutcomeHeader) ?? null))
    for (const outcome of outcomes) world.counts.note(`command: ${outcome}`)
    const newest = records.findLast(({ key }) => textOf(key) === entity)
    const { repairs = 0 }: State = newest?.value ? JSON.parse(textOf(newest.value)) : {}
    const replaced = outcomes.filter((outcome) => outcome === 'replaced').length
    return repairs === replaced ? [] : [`${entity} was replaced ${replaced} times, and its state shows ${repairs}`]
  })
}
