import { expect, test, vi } from 'vitest'
import { SchemaCache } from '../../src/schema-registry/schema-cache.js'

test('callers share a lookup, the least recently used schema goes, and a failure takes no place', async () => {
  const lookUp = vi.fn(async (id: number) => {
    if (id === 404) throw new Error('unknown')
    return { id }
  })
  const cache = new SchemaCache(2)
  const get = (id: number) => cache.get(String(id), () => lookUp(id))
  for (const id of [1, 2, 1, 3, 404, 404, 1, 3, 2]) await Promise.allSettled([get(id), get(id)])
  expect(lookUp.mock.calls.flat()).toEqual([1, 2, 3, 404, 404, 2])
})
