/** The errors for malformed rows of the fleet topic, and the keys that its readers skip. `library.test.ts` has the codecs. */
import { describe, expect, it, test } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { fleetDecoders } from '../../../src/cli/vectors/library/fleet.js'
import { paddingKey } from '../../../src/format/fleet/key.js'
import { decodeStoreKey } from '../../../src/format/fleet/store-key.js'
import { fleetVectorsOf } from './fleet.js'
import { hex, unhex } from './vectors.js'

test('the key of padding is published', () => {
  const padding = fleetVectorsOf('fleet-kinds').find(({ id }) => id === 'padding')
  expect(hex(paddingKey)).toBe(padding?.columns[1])
})

describe('the lease store', () => {
  it('skips the keys of fleets', () => {
    for (const { columns } of fleetVectorsOf('fleet-keys'))
      expect(decodeStoreKey(unhex(columns[3] ?? '')).kind).toBe('unknown')
  })
})

/** What our messages say for each reason; the file holds the words that all implementations share. */
const saysReason: Readonly<Record<string, RegExp>> = {
  truncated: /: truncated, \d+ bytes are needed/,
  'trailing-bytes': /: trailing bytes, \d+ of them/,
  'unknown-version': /: unknown version -?\d+/,
  'unknown-state': /: unknown state -?\d+/,
  'negative-length': /: negative length -\d+/,
  'negative-count': /: negative count -\d+/,
  'empty-name': /: empty name/,
  'overlong-name': /: overlong name of \d+ bytes/,
  'overlong-text': /: overlong text of \d+ bytes/,
  'invalid-utf8': /: invalid UTF-8/,
  slash: /: a slash in the name of a fleet/,
  'too-small': /: -?\d+ is below -?\d+/,
  'owner-and-session': /: (an owner with session -\d+|session -?\d+ without an owner)/,
  'tag-order': /: tag -?\d+ after -?\d+/,
  'set-twice': /: set ".*" for the second time/,
}

describe('malformed bytes', () => {
  const vectors = fleetVectorsOf('fleet-malformed')

  it.each(vectors)('$id', ({ columns: [thing, bytes = '', part, offset, reason = ''] }) => {
    let thrown: unknown
    try {
      fleetDecoders[thing ?? '']?.(unhex(bytes))
    } catch (error) {
      thrown = error
    }
    if (!isCoordinationError(thrown, 'FORMAT')) throw thrown ?? new Error('these bytes were accepted')
    expect({ part: thrown.part, offset: thrown.offset }).toStrictEqual({ part, offset: Number(offset) })
    expect(thrown.message).toMatch(saysReason[reason] ?? `no message is known for ${reason}`)
  })

  it('have every reason', () => {
    expect([...new Set(vectors.map(({ columns }) => columns[4]))].sort()).toStrictEqual(Object.keys(saysReason).sort())
  })
})
