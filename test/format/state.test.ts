/** The format of durable state against its golden vectors. */
import { expect, test } from 'vitest'
import * as codec from '../../src/format/fleet/state.js'

test('a field of a later release is skipped', () => {
  expect(codec.decodeIdsRecord(Buffer.from('{"version":0,"later":1,"ids":[["a",1,2,"later"]]}')).ids).toEqual([
    { id: 'a', ageMs: 1, answer: '2' },
  ])
})
