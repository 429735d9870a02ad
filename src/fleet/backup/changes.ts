/** Finds out whether anything that a backup holds was committed to a partition from some offset on. */
import { createHash } from 'node:crypto'
import { type PassOptions, passOver, type Services, type TimedRecord } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { decodeStateHeader, stateHeader } from '../../format/fleet/state.js'
import { headerValue } from '../../format/headers.js'
import { decoded } from '../../topics/table/rows.js'
import { parseEntityKey } from './record-entries.js'

export interface Tail {
  readonly fleet: FleetName
  readonly partition: number
  readonly from: bigint
}

/** An idle fleet writes watermarks and attempts, and deletes expired ids. None of that counts. Throws as `passOver`. */
export async function hasChanged(services: Services, pass: PassOptions, tail: Tail): Promise<boolean> {
  const swept = new Set<string>()
  for await (const records of passOver(services, tail.partition, { ...pass, from: tail.from })) {
    for (const { key, value } of records) {
      const named = key === null ? undefined : parseEntityKey(tail.fleet, key)
      if (named === undefined || named.kind === 'attempts') continue
      // The deletion of id records writes the state again behind their tombstones.
      if (named.kind === 'ids' && value === null) swept.add(named.entity)
      else if (named.kind !== 'state' || !swept.has(named.entity)) return true
    }
  }
  return swept.size > 0 && (await hasOtherState(services, pass, tail, swept))
}

async function hasOtherState(
  services: Services,
  pass: PassOptions,
  { fleet, partition, from }: Tail,
  entities: ReadonlySet<string>,
): Promise<boolean> {
  const before = new Map<string, string>()
  for await (const records of passOver(services, partition, pass)) {
    for (const record of records) {
      const named = record.key && parseEntityKey(fleet, record.key)
      if (named?.kind !== 'state' || !entities.has(named.entity)) continue
      const { digest, hasNewId } = contentOf(record)
      if (record.offset < from) before.set(named.entity, digest)
      else if (hasNewId || digest !== before.get(named.entity)) return true
    }
  }
  return false
}

function contentOf({ value, headers }: TimedRecord): { readonly digest: string; readonly hasNewId: boolean } {
  const stored = headerValue(headers, stateHeader)
  const header = stored ? decoded(stored, decodeStateHeader).value : undefined
  const digest = value === null ? '' : `${header?.shape} ${createHash('sha256').update(value).digest('hex')}`
  return { digest, hasNewId: header?.ids.some(({ ageMs }) => ageMs === 0) === true }
}
