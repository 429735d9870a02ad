/** Holds `turn.attempt` and the records of attempts against the failures and deaths that each message really had. */
import { type Ledger, textOf } from '../ledger.js'
import { hostileTimeoutMs } from '../vices.js'
import type { FleetWorld } from '../world.js'
import type { Receive } from './history.js'
import { type LoggedMessage, recordsIn } from './log.js'

const attemptsKeyOf = (key: string): string => key.replace('/m/', '/a/')

/** The newest value of each record of attempts that is not deleted, by its key. */
function storedAttempts(world: FleetWorld): ReadonlyMap<string, { readonly retryAt?: number }> {
  const stored = new Map<string, { readonly retryAt?: number }>()
  for (let partition = 0; partition < world.setting.statePartitions; partition++) {
    for (const { key, value } of recordsIn(world, partition)) {
      if (value === null) stored.delete(textOf(key))
      else if (textOf(key).startsWith('/a/')) stored.set(textOf(key), JSON.parse(textOf(value)))
    }
  }
  return stored
}

/** For how long a message is still held back, because a process has died while it ran alone. */
export function longestHoldMs(world: FleetWorld): number {
  world.logs.gather()
  const now = world.clock.wallNow()
  return Math.max(0, ...[...storedAttempts(world).values()].map(({ retryAt = now }) => retryAt - now))
}

/** A record of attempts is deleted with its message. */
export function leftOverAttempts(messages: readonly LoggedMessage[], world: FleetWorld): readonly string[] {
  const stored = storedAttempts(world)
  return messages
    .filter(({ key, deletions }) => deletions.length > 0 && stored.has(attemptsKeyOf(key)))
    .map(({ letter }) => `letter ${letter.number} is deleted, and the record of its attempts is not`)
}

/** `calls` are those for the letter of `message`, in their order. */
export function overcounted(
  { entity, record, letter }: LoggedMessage,
  calls: readonly Receive[],
  world: FleetWorld,
  { terms }: Ledger,
): readonly string[] {
  const { history, setting, counts } = world
  const timeoutMs = setting.siege === undefined ? Number.POSITIVE_INFINITY : hostileTimeoutMs
  return calls.flatMap(({ attempt, at }, index) => {
    if (attempt === 1) return []
    counts.note('attempt: above 1')
    const failures = calls.slice(0, index).filter((call) => {
      const isRefused = history.refusals.some((refusedAt) => refusedAt >= call.at && refusedAt <= at)
      return call.hasThrown || isRefused || Math.min(call.endedAt ?? at, at) - call.at >= timeoutMs
    }).length
    // A process may die between the announcement of an attempt and the call of `receive`.
    const deaths = [...terms.values()].filter(
      ({ entity: row, end, endedAt = Number.POSITIVE_INFINITY }) =>
        row === world.rowOf(entity) && end?.isClean !== true && endedAt >= record.appendedAt && endedAt <= at,
    ).length
    if (attempt <= 1 + failures + deaths) return []
    return [`letter ${letter.number} got attempt ${attempt} after ${failures} failures and ${deaths} deaths`]
  })
}
