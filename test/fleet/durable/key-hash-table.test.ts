import fc from 'fast-check'
import { expect, test } from 'vitest'
import { KeyHashTable } from '../../../src/fleet/durable/store/key-hash-table.js'

test('the table of an index answers as a Map does', () => {
  const keys = Array.from({ length: 120 }, (_, number) => Buffer.from('k'.repeat(number % 40) + (number || '')))
  const step = fc.tuple(fc.constantFrom(...keys), fc.option(fc.maxSafeNat(), { freq: 2 }))
  fc.assert(
    fc.property(fc.integer(), fc.array(step, { maxLength: 1_000, size: 'max' }), (seed, steps) => {
      const table = new KeyHashTable(seed)
      const map = new Map<Buffer, number>()
      for (const [key, offset] of steps) {
        if (offset === null) for (const one of [table, map]) one.delete(key)
        else for (const one of [table, map]) one.set(key, offset)
      }
      expect([table.size, keys.map((key) => table.get(key))]).toEqual([map.size, keys.map((key) => map.get(key))])
    }),
  )
})

/** Gives many keys one hash, and makes their searches wrap around the end of the table. */
class Colliding extends KeyHashTable {
  override hashOf(key: Uint8Array): number {
    return 2 ** 32 - 1 - (super.hashOf(key) % 5)
  }
}

test.each([
  ['spread', KeyHashTable],
  ['colliding', Colliding],
])('a key is found by its %s hash and its offset while it has that offset', (_, Table) => {
  const keys = Array.from({ length: 120 }, (_, number) => Buffer.from(`${'k'.repeat(number % 40)}${number}`))
  const step = fc.record({ key: fc.constantFrom(...keys), deletes: fc.constantFrom(false, false, true) })
  fc.assert(
    fc.property(fc.integer(), fc.array(step, { maxLength: 400, size: 'max' }), (seed, steps) => {
      const table = new Table(seed)
      const map = new Map<Buffer, number>()
      const records = steps.map((one, index) => ({ ...one, offset: 2 ** 40 + index }))
      const find = ({ key, offset }: (typeof records)[number]) => table.keyWith(table.hashOf(key), offset)
      const textOf = (key: Uint8Array | undefined) => key && Buffer.from(key).toString()
      const foundAtOnce = records.map((record) => {
        for (const one of [table, map]) record.deletes ? one.delete(record.key) : one.set(record.key, record.offset)
        return find(record)
      })
      const stillThere = records.map(({ key, offset }) => (map.get(key) === offset ? String(key) : undefined))
      expect(records.map(find).map(textOf)).toEqual(stillThere)
      // The table has moved and deleted keys since it gave these bytes.
      expect(foundAtOnce.map(textOf)).toEqual(records.map(({ key, deletes }) => (deletes ? undefined : String(key))))
      expect(records.filter(({ key, offset }) => table.keyWith((table.hashOf(key) ^ (2 ** 30)) >>> 0, offset))).toEqual(
        [],
      )
    }),
  )
})
