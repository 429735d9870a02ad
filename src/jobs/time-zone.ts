/**
 * Converts between instants and the local times of a zone. A local time is in ms since 1970, as if the zone were UTC.
 */
import { badValueError } from '../base/config-errors.js'
import { isoTime } from '../base/iso-time.js'

const dayMs = 86_400_000
/**
 * `Intl` also takes Java's abbreviations, the zones of System V, two withdrawn names and, from Node.js 22 on, offsets.
 * EST and MST are IANA's, but lack the daylight saving time of the places that people mean by them.
 */
const misleading =
  /^(?!(?:CET|EET|GMT|HST|MET|PRC|ROC|ROK|UCT|UTC|WET)$)(?:[a-z]{3}|SystemV\/.*|US\/Pacific-New|Canada\/East-Saskatchewan|[+-].*)$/i

/** The place that people most often mean by each abbreviation. */
const usualPlaces: readonly (readonly [RegExp, string])[] = [
  [/^BST$/i, 'Europe/London'],
  [/^IST$/i, 'Asia/Kolkata'],
  [/^A[SD]T$/i, 'America/Halifax'],
  [/^N[SD]T$/i, 'America/St_Johns'],
  [/^E[SD]T$/i, 'America/New_York'],
  [/^C[SD]T$/i, 'America/Chicago'],
  [/^M[SD]T$/i, 'America/Denver'],
  [/^P[SD]T$/i, 'America/Los_Angeles'],
]

function badZoneError(timeZone: string, readAs?: string): Error {
  const usual = usualPlaces.find(([abbreviation]) => abbreviation.test(timeZone))?.[1]
  const isPlace = readAs?.includes('/') === true && !misleading.test(readAs)
  const place = usual ?? (isPlace ? readAs : 'Europe/Berlin')
  const other = isPlace && readAs !== place ? ` (Node.js would read it as '${readAs}')` : ''
  return badValueError('timeZone', timeZone, `an IANA name, such as '${place}'${other}`)
}

export class TimeZone {
  readonly name: string
  readonly #format: Intl.DateTimeFormat

  /** @throws `CONFIG` for an unknown name, and for one that may mean another place than its author thinks. */
  constructor(timeZone = 'UTC') {
    try {
      this.#format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
    } catch {
      throw badZoneError(timeZone)
    }
    this.name = this.#format.resolvedOptions().timeZone
    if (misleading.test(timeZone)) throw badZoneError(timeZone, this.name)
  }

  /** Local time minus UTC, in ms. */
  offsetAt(instant: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(this.#format.format(instant)) ?? []
    return (sign === '-' ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds))
  }

  /** The first instant at which the clocks show `local`, or jump over it. */
  firstReaches(local: number): number {
    const [earlier, later] = [this.offsetAt(local - dayMs), this.offsetAt(local + dayMs)]
    for (const offset of [earlier, later]) if (this.offsetAt(local - offset) === offset) return local - offset
    let [before, jump] = [local - later, local - earlier]
    while (jump - before > 1) {
      const middle = Math.floor((before + jump) / 2)
      if (this.offsetAt(middle) === earlier) before = middle
      else jump = middle
    }
    return jump
  }

  /** Such as `2027-03-28T03:00:00+02:00`. */
  textOf(instant: number): string {
    return isoTime(instant, this.offsetAt(instant))
  }
}
