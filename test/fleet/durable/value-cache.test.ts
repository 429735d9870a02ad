/** The cache of stored values against a map that keeps everything. */
import { expect, test } from 'vitest'
import { PartitionValues, ValueBudget } from '../../../src/fleet/durable/store/value-cache.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import type { SettledRecord } from '../../../src/topics/read/markers.js'

const key = Buffer.from('key')

function recordAt(offset: number, bytes: number): SettledRecord {
  const headers = offset % 3 === 0 ? [] : [['mandate-ids', Buffer.from(`ids ${offset}`)] as const]
  const times = { appendTime: BigInt(1e12 + offset), markerTime: BigInt(1e12 + offset + (offset % 7) - 1) }
  return { value: Buffer.alloc(bytes, `${offset} `), headers, ...times } as unknown as SettledRecord
}

/** The offsets of 30,000 records in the order of their commits, if so many transactions are open at a time. */
function* committedOffsets(random: () => number, writers: number): Generator<number> {
  const open = Array.from({ length: writers }, (): number[] => [])
  for (let offset = 0; offset < 30_000; ) {
    const offsets = open[Math.floor(random() * writers)] ?? []
    for (let left = random() ** 4 * 1_000; left > 0; left--) offsets.push(offset++)
    if (random() < 0.5) yield* offsets.splice(0)
  }
}

/** Replaces the records of random keys in three partitions. Returns the part of the newest records that is cached. */
function churn(seed: number, budget: ValueBudget, keys: number, size: (draw: number) => number, writers = 1): number {
  const random = seededRandom(seed)
  const partitions = [0, 1, 2].map(() => new PartitionValues(budget))
  const newest = new Map<number, { offset: number; record: SettledRecord; values: PartitionValues }>()
  let mostBytes = 0
  for (const offset of committedOffsets(random, writers)) {
    const number = Math.floor(random() * keys)
    const values = partitions[number % 3] as PartitionValues
    const replaced = newest.get(number)?.offset
    if (replaced !== undefined) values.release(replaced)
    if (replaced !== undefined && values.get(replaced, key) !== undefined)
      throw new Error(`${replaced} was not released`)
    const record = recordAt(offset, size(random()))
    values.add(offset, record)
    newest.set(number, { offset, record, values })
    mostBytes = Math.max(mostBytes, budget.bytes)
  }
  expect(mostBytes).toBeLessThanOrEqual(budget.limit)
  const hits = [...newest.values()].filter(({ offset, record, values }) => {
    const found = values.get(offset, key)
    if (found === undefined) return false
    const shown = ({ value, headers }: Pick<SettledRecord, 'value' | 'headers'>): string => `${value} ${headers}`
    expect([shown(found), found.timestamp, found.markerTimestamp]).toEqual([
      shown(record),
      Number(record.appendTime),
      Number(record.markerTime),
    ])
    return true
  })
  for (const values of partitions) values.clear()
  expect([budget.bytes, budget.pages.size]).toEqual([0, 0])
  return hits.length / newest.size
}

test.each([1, 2, 10])('gives each record as it was added, or not at all, within its budget (%i writers)', (writers) => {
  const cached = churn(writers, new ValueBudget(1_000_000), 2_000, (draw) => Math.floor(draw ** 20 * 20_000), writers)
  expect(cached).toBeGreaterThan(0.2)
})

test('keeps all values if they take half of the budget, however often they are replaced', () => {
  expect(churn(1, new ValueBudget(1_500_000), 3_000, () => 200)).toBe(1)
})

test.each([1, 2, 3])('keeps a record whose transaction commits after a later one (seed %i)', (seed) => {
  expect(churn(seed, new ValueBudget(1_500_000), 3_000, () => 200, 10)).toBe(1)
})

test('keeps nothing if the budget is below a page', () => {
  expect(churn(1, new ValueBudget(1_000), 100, () => 10)).toBe(0)
})

test('a value that was returned stays intact after its page was dropped', () => {
  const values = new PartitionValues(new ValueBudget(200_000))
  values.add(0, recordAt(0, 1_000))
  const found = values.get(0, key)
  for (let offset = 1; offset < 1_000; offset++) values.add(offset, recordAt(offset, 1_000))
  expect(values.get(0, key)).toBeUndefined()
  expect(found?.value).toEqual(recordAt(0, 1_000).value)
})
