/** The format of durable state against its golden vectors. */
import { expect, test } from 'vitest'
import { parseFleetName } from '../../src/format/fleet/names.js'
import * as codec from '../../src/format/fleet/state.js'

test('a field of a later release is skipped', () => {
  expect(codec.decodeIdsRecord(Buffer.from('{"version":0,"later":1,"ids":[["a",1,2,"later"]]}')).ids).toEqual([
    { id: 'a', ageMs: 1, answer: '2' },
  ])
})

test('an id with any UTF-16 unit is written as JSON.stringify writes it', () => {
  const ids = Array.from({ length: 0x1_0000 }, (_, unit) => ({
    id: `a${String.fromCharCode(unit)}`,
    ageMs: 1,
    answer: undefined,
  }))
  expect(codec.encodeIdsRecord({ ids })).toBe(JSON.stringify({ version: 0, ids: ids.map(({ id }) => [id, 1]) }))
})

test('each pair of a coordination topic and a fleet has its own state topic, however they alternate', () => {
  for (let step = 0; step < 200; step++) {
    const [topic, fleet] = [`c${step % 3}`, `f${(step >> 2) % 7}`]
    expect(codec.stateTopic(topic, parseFleetName(fleet))).toBe(codec.stateTopicPrefix(topic) + fleet)
  }
})
