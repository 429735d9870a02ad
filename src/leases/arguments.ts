/** Validates the arguments of the lease store. Each check throws `CONFIG`, before any request is sent. */
import { badValueError } from '../base/config-errors.js'
import { checkNames } from '../base/option-checks.js'
import { maxInt32 } from '../format/bytes.js'
import { storeNameBytes } from '../format/fleet/store-key.js'
import { encodeNodeRow } from '../format/fleet/store-rows.js'

export const maxPartitions = 100_000

export function checkStoreOptions(options: unknown): void {
  if (typeof options !== 'object' || options === null || !('client' in options)) {
    throw badValueError('options', options, '{ client }, with a CoordinationClient')
  }
  checkNames('LeaseStore', options, new Set(['client']))
}

export function checkIdentifiers(names: Partial<Record<'group' | 'owner' | 'service' | 'node', string>>): void {
  for (const option of ['group', 'owner', 'service', 'node'] as const) {
    if (option in names) storeNameBytes(option, names[option])
  }
}

export function checkInteger(name: string, value: number, min: number, max: number = maxInt32): void {
  if (Number.isInteger(value) && value >= min && value <= max) return
  throw badValueError(name, value, `an integer from ${min} to ${max}`)
}

export function checkList<Item>(
  name: string,
  list: readonly Item[],
  wanted: string,
  fits: (item: Item) => boolean,
): void {
  if (!Array.isArray(list)) throw badValueError(name, list, wanted)
  const index = list.findIndex((item) => !fits(item))
  if (index >= 0) throw badValueError(`${name}[${index}]`, list[index], `an item of ${wanted}`)
}

export function checkHeartbeat(address: string, ttlMs: number, groups: readonly string[]): void {
  if (typeof address !== 'string') throw badValueError('address', address, 'a text, such as http://10.0.0.7:3000')
  checkInteger('ttlMs', ttlMs, 1)
  checkList('groups', groups, 'a list of the names of groups', (group) => typeof group === 'string')
  encodeNodeRow({ address, ttlMs, groups: [...groups], writtenAt: 0n })
}

export function distinctPartitions(partitions: Iterable<number>): readonly number[] {
  const refusal = (): Error => badValueError('partitions', partitions, `a list of at most ${maxPartitions} partitions`)
  if (typeof partitions?.[Symbol.iterator] !== 'function') throw refusal()
  const all: number[] = []
  for (const partition of partitions) {
    checkInteger('partition', partition, 0)
    if (all.push(partition) > maxPartitions) throw refusal()
  }
  return [...new Set(all)].sort((a, b) => a - b)
}
