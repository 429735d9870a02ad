import fc from 'fast-check'
import { expect, test } from 'vitest'
import { KeyOffsets } from '../../../src/fleet/durable/key-offsets.js'

test('the table of an index answers as a Map does', () => {
  const keys = Array.from({ length: 120 }, (_, number) => Buffer.from('k'.repeat(number % 40) + (number || '')))
  const step = fc.tuple(fc.constantFrom(...keys), fc.option(fc.maxSafeNat(), { freq: 2 }))
  fc.assert(
    fc.property(fc.integer(), fc.array(step, { maxLength: 1_000, size: 'max' }), (seed, steps) => {
      const table = new KeyOffsets(seed)
      const map = new Map<Buffer, number>()
      for (const [key, offset] of steps) {
        if (offset === null) for (const one of [table, map]) one.delete(key)
        else for (const one of [table, map]) one.set(key, offset)
      }
      expect([table.size, keys.map((key) => table.get(key))]).toEqual([map.size, keys.map((key) => map.get(key))])
    }),
  )
})
