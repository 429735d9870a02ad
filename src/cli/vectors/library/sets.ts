/** Runs this library's own code on each published set of vectors. */

import { thrownMessage } from '../../../base/errors.js'
import { backupChecks } from './backups.js'
import { callChecks } from './calls.js'
import type { Checks } from './check.js'
import { coordinationChecks, noteChecks, positionChecks } from './coordination.js'
import { fleetChecks } from './fleet.js'
import { messageChecks, timerChecks } from './messages.js'
import { erasureChecks, partitionChecks, stateChecks } from './state.js'

/** By the folder of the set in `golden-vectors`. */
export const checksOfSets: Readonly<Record<string, Checks>> = {
  v0: coordinationChecks,
  'notes-v0': noteChecks,
  'positions-v0': positionChecks,
  'fleet-v0': fleetChecks,
  'state-v0': stateChecks,
  'partitions-v0': partitionChecks,
  'erasures-v0': erasureChecks,
  'messages-v0': messageChecks,
  'timers-v0': timerChecks,
  'calls-v0': callChecks,
  'backups-v0': backupChecks,
}

export interface NamedVector {
  readonly list: string
  readonly name: string
  readonly vector: object
}

export interface SetReport {
  readonly right: number
  /** How many vectors test a rule in which this library differs on purpose. */
  readonly improved: number
  readonly faults: readonly string[]
}

export function vectorsOfSet(set: string, read: (set: string, file: string) => string): readonly NamedVector[] {
  if (set === 'fleet-v0') {
    return read(set, 'vectors.tsv')
      .trimEnd()
      .split('\n')
      .slice(1)
      .map((line) => {
        const [name = '', ...columns] = line.split('\t')
        return { list: name.slice(0, name.indexOf('/')), name, vector: columns.slice(0, -1) }
      })
  }
  const lists: [string, { id?: string; name?: string }[]][] =
    set === 'v0'
      ? Object.keys(coordinationChecks).map((list) => [list, JSON.parse(read(set, `${list}.json`))])
      : Object.entries(JSON.parse(read(set, 'vectors.json')))
  return lists.flatMap(([list, vectors]) =>
    vectors.map((vector, index) => ({ list, name: `${list}/${vector.name ?? vector.id ?? index}`, vector })),
  )
}

export async function checkSet(set: string, vectors: readonly NamedVector[]): Promise<SetReport> {
  const faults: string[] = []
  let improved = 0
  for (const { list, name, vector } of vectors) {
    try {
      const check = checksOfSets[set]?.[list]
      if (check === undefined) throw new Error('this release of mandate does not know this kind of vector; upgrade it')
      if ((await check(vector as never)) === 'improved') improved += 1
    } catch (error) {
      faults.push(`${set}/${name}: ${thrownMessage(error)}`)
    }
  }
  return { right: vectors.length - improved - faults.length, improved, faults }
}
