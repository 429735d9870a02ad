/** This library against every set of vectors, by the checks of `mandate vectors check`. */
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkSet, checksOfSets, vectorsOfSet } from '../../../src/cli/vectors/library/sets.js'
import { projectPath } from '../../support/project-root.js'
import { readVectorsFile } from './vectors.js'

const sets = readdirSync(projectPath('golden-vectors')).filter((folder) => /v\d+$/.test(folder))

test.each(sets)('the library agrees with %s', async (set) => {
  const vectors = vectorsOfSet(set, readVectorsFile)
  expect((await checkSet(set, vectors)).faults).toEqual([])
  expect(new Set(vectors.map(({ list }) => list))).toEqual(new Set(Object.keys(checksOfSets[set] ?? {})))
})

test.each(sets)('each check of %s fails for a vector with a wrong field', async (set) => {
  const vectors = vectorsOfSet(set, readVectorsFile)
  // These have only an input, which stays one to refuse.
  const lists = Object.keys(checksOfSets[set] ?? {}).filter((list) => !/^(ignored|invalid)/.test(list))
  for (const list of lists) {
    const [first] = vectors.filter((one) => one.list === list)
    const mixed = Object.keys(first?.vector ?? {}).map((field) => ({
      list,
      name: field,
      vector: Object.assign(structuredClone(first?.vector ?? {}), { [field]: '7' }),
    }))
    expect((await checkSet(set, mixed)).faults, list).not.toEqual([])
  }
})
