/** The filter of a Fetch response keeps exactly the records that are not aborted. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { committedFilter } from '../../../src/kafka/requests/committed.js'

test('interleaved transactions of three producers are told apart, wherever the response begins', () => {
  const step = fc.tuple(fc.constantFrom(1n, 2n, 3n), fc.constantFrom('data', 'data', 'plain', 'commit', 'abort'))
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), fc.nat(15), (steps, from) => {
    const open = new Map<bigint, number[]>()
    const aborted: { producerId: bigint; firstOffset: bigint }[] = []
    const isKept = steps.map(([, kind]) => kind === 'data' || kind === 'plain')
    const batches = steps.map(([producerId, kind], offset) => {
      const own = open.get(producerId) ?? []
      const control = kind === 'commit' || kind === 'abort' ? kind : undefined
      if (kind === 'data') open.set(producerId, [...own, offset])
      if (control !== undefined) open.delete(producerId)
      if (kind === 'abort' && own[0] !== undefined && offset >= from)
        aborted.push({ producerId, firstOffset: BigInt(own[0]) })
      if (kind === 'abort') for (const one of own) isKept[one] = false
      return { lastOffset: BigInt(offset), producerId, transactional: kind !== 'plain', control }
    })
    expect(batches.slice(from).map(committedFilter(aborted))).toEqual(isKept.slice(from))
  })
  fc.assert(property)
})
