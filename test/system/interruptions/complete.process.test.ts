/** Every public operation has a row in the table, or is listed as read-only. */
import { expect, it } from 'vitest'
import { publicOperations } from './public-operations.js'
import { readOnly, untried } from './read-only.js'
import { readings } from './reading-rows.js'
import { table } from './table.js'

const operations = publicOperations()
const covered = table.flatMap(({ covers }) => covers)

it('has a row for each public operation that is not listed as read-only', () => {
  const known = new Set([...covered, ...readOnly])
  expect(operations.filter((names) => !names.some((name) => known.has(name)))).toEqual([])
})

it('tries each read-only operation after routine events, or says why not', () => {
  expect([...readings.flatMap(({ covers }) => covers), ...untried].toSorted()).toEqual(readOnly.toSorted())
})

it('names only operations that exist', () => {
  const existing = new Set(operations.flat())
  expect([...covered, ...readOnly].filter((name) => !existing.has(name))).toEqual([])
})

it('lists no operation of the table as read-only', () => {
  expect(readOnly.filter((name) => covered.includes(name))).toEqual([])
})
