/** Holds the times of attempts and of `giveUp` against the retry policy. */
import { methodTimeoutMs } from '../calls/definition.js'
import { textOf } from '../ledger.js'
import { entityOf, stateRecords } from '../lifecycle/log.js'
import type { FleetWorld } from '../world.js'
import { nameOf, type Parcel, type Run, runsFor } from './history.js'

/** A committed record of attempts. */
interface Stored {
  readonly entity: string
  readonly deaths: number
  readonly policy?: { readonly step: number; readonly error: string }
}

/** Append times are whole ms. */
const roundingMs = 2

/** `ofOwners` lacks the runs of former owners, which cannot know of a later pause. */
export function violationsOfPolicy(
  world: FleetWorld,
  sent: readonly Parcel[],
  ofOwners: readonly Run[],
): readonly string[] {
  const stored = stateRecords(world)
    .filter(({ key, value }) => value !== null && textOf(key).startsWith('/a/'))
    .map(({ key, value }): Stored => ({ ...JSON.parse(textOf(value)), entity: entityOf(textOf(key)) }))
  const steps = new Map(stored.map(({ policy }) => [policy?.error, policy?.step]))
  return sent.flatMap((parcel) => {
    // A death counts as a failure even if it came before the method began. The world `messages` checks that count.
    const hasDeaths = stored.some(({ entity, deaths }) => entity === parcel.entity && deaths > 0)
    const runs = runsFor(parcel, ofOwners)
    return [
      ...(hasDeaths ? [] : givenUpEarly(runsFor(parcel, world.history.runs), world)),
      ...runs.flatMap((run, index) => pauseCutShort(run, steps.get(nameOf(run)), runs[index + 1], world)),
      ...runs.flatMap((run, index) => postponementCutShort(run, runs[index + 1], world)),
    ]
  })
}

/** Infinite unless the run has thrown or run out of time. */
function failedAt({ at, endedAt = Number.POSITIVE_INFINITY, hasThrown }: Run): number {
  const deadline = at + methodTimeoutMs - roundingMs
  return hasThrown === true || endedAt >= deadline ? Math.min(endedAt, deadline) : Number.POSITIVE_INFINITY
}

/** The earliest end of the pause after failure number `step`. Wrong clocks may shorten a pause by their error. */
function pauseEndOf(run: Run, step: number, { setting, brokerClocks, history }: FleetWorld): number {
  if (mayBeWoken(run, history.runs)) return failedAt(run)
  const { pausesMs = [], givesUp } = setting
  const pauseMs = pausesMs[givesUp === true ? step - 1 : Math.min(step, pausesMs.length) - 1] ?? 0
  return failedAt(run) + Math.max(0, pauseMs - brokerClocks.spreadMs - run.life.frozenMs - roundingMs)
}

/** A failure that was not stored may be repeated at once. So it is enough that some n + 1 failures keep the pauses. */
function givenUpEarly(runs: readonly Run[], world: FleetWorld): readonly string[] {
  const giveUp = runs.find(({ kind }) => kind === 'giveUp')
  if (giveUp === undefined) return []
  // By each run, the earliest time at which the pause after it can end if it is failure number `step`.
  let ends = [{ number: -1, at: 0 }]
  const follows = (run: Run): boolean => ends.some(({ number, at }) => number < run.number && at <= run.at)
  for (let step = 1; step <= (world.setting.pausesMs?.length ?? 0) + 1; step++) {
    ends = runs.filter(follows).map((run) => ({ number: run.number, at: pauseEndOf(run, step, world) }))
    if (!follows(giveUp)) return [`${nameOf(giveUp)} came after only ${step - 1} failures with their pauses`]
  }
  return []
}

/** `step` is undefined unless the failure of `run` was stored. */
function pauseCutShort(
  run: Run,
  step: number | undefined,
  next: Run | undefined,
  world: FleetWorld,
): readonly string[] {
  if (step === undefined || next === undefined) return []
  const { pausesMs = [], givesUp } = world.setting
  world.counts.note(`pause: ended in ${next.life === run.life ? 'the same' : 'another'} process`)
  if (givesUp === true && step > pausesMs.length && next.kind !== 'giveUp') {
    return [`${nameOf(next)} came after the last attempt`]
  }
  const earlyMs = pauseEndOf(run, step, world) - next.at
  return earlyMs > 0 ? [`${nameOf(next)} began ${earlyMs.toFixed(0)} ms before the end of stored pause ${step}`] : []
}

/** A new owner cannot tell whether a wake-up that it finds came before the run. */
function mayBeWoken(run: Run, all: readonly Run[]): boolean {
  const later = run.parcels.flatMap((parcel) => runsFor(parcel, all)).filter(({ number }) => number > run.number)
  const hasMoved = later.some(({ term }) => term !== run.term)
  return all.some(
    ({ gate, entity, number }) => gate === 'resume' && entity === run.entity && (hasMoved || number > run.number),
  )
}

/** Only a pause that was stored must hold. Its record follows the run, and ends at about the same time. */
function postponementCutShort(run: Run, next: Run | undefined, world: FleetWorld): readonly string[] {
  const endsAt = (run.endedAt ?? 0) + (run.postponedMs ?? Number.POSITIVE_INFINITY)
  const slackMs = world.brokerClocks.spreadMs + run.life.frozenMs + roundingMs
  if (next === undefined || next.at >= endsAt - slackMs || mayBeWoken(run, world.history.runs)) return []
  const isStored = stateRecords(world).some(
    ({ key, value }) =>
      value !== null &&
      textOf(key).startsWith('/a/') &&
      entityOf(textOf(key)) === run.entity &&
      Math.abs(JSON.parse(textOf(value)).postponed?.until - endsAt) < 20,
  )
  return isStored && slackMs < 20 ? [`${nameOf(next)} began before the end of its postponement`] : []
}
