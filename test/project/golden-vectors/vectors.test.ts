/** The errors for the malformed vectors of the coordination format. `library.test.ts` has the codecs. */
import { describe, expect, it } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { decodeKey } from '../../../src/format/key.js'
import { decodeLease } from '../../../src/format/lease.js'
import { decodeRegistration } from '../../../src/format/registration.js'
import { unhex, vectorsOf } from './vectors.js'

/** What our messages say for each reason; the files hold the words that all ports share. */
const saysReason: Record<string, RegExp> = {
  truncated: /: truncated, \d+ bytes are needed/,
  'trailing-bytes': /: trailing bytes, \d+ of them/,
  'unknown-version': /: unknown version -?\d+/,
  'unknown-kind': /: unknown kind -?\d+/,
  'negative-length': /: negative length -\d+/,
  'empty-name': /: empty name/,
  'overlong-name': /: overlong name of \d+ bytes/,
  'invalid-utf8': /: invalid UTF-8/,
  'lease-member': /: a lease key names a member/,
  'negative-producer-id': /: negative producer id -\d+/,
  'negative-producer-epoch': /: negative producer epoch -\d+/,
}

const decoders = { key: decodeKey, registration: decodeRegistration, lease: decodeLease }

describe('malformed', () => {
  const vectors = vectorsOf<{
    decoder: keyof typeof decoders
    bytes: string
    part: string
    offset: number
    reason: string
  }>('malformed')

  it.each(vectors)('$id', (vector) => {
    let thrown: unknown
    try {
      decoders[vector.decoder](unhex(vector.bytes))
    } catch (error) {
      thrown = error
    }
    if (!isCoordinationError(thrown, 'FORMAT')) throw thrown ?? new Error('these bytes were accepted')
    expect({ part: thrown.part, offset: thrown.offset }).toStrictEqual({ part: vector.part, offset: vector.offset })
    expect(thrown.message).toMatch(saysReason[vector.reason] ?? `no message is known for ${vector.reason}`)
  })

  it('has every reason', () => {
    expect([...new Set(vectors.map((vector) => vector.reason))].sort()).toStrictEqual(Object.keys(saysReason).sort())
  })
})
