/** Messages and requests to discard them, against their golden vectors. */
import { expect, test } from 'vitest'
import { attemptsIn, encodeAttempts, noAttempts } from '../../src/format/fleet/attempts.js'
import { encodeMessageKey, parseMessageKey, withMessageId } from '../../src/format/fleet/message.js'
import { type EntityName, parseFleetName } from '../../src/format/fleet/names.js'

const fleet = parseFleetName('accounts')

test.each([0, 600_000])('any random bytes give an id of letters and digits, with the delay %d', (afterMs) => {
  const fields = { afterMs, entity: 'eu/Zoë' as EntityName }
  const unsent = Buffer.from(encodeMessageKey({ ...fields, id: '' }))
  for (let first = 0; first < 256; first += 16) {
    const random = Uint8Array.from({ length: 16 }, (_, index) => first + index)
    const id = expect.stringMatching(/^[A-Za-z\d]{16}$/)
    expect(parseMessageKey(fleet, withMessageId(unsent, random))).toEqual({ ...fields, id, isDiscard: false })
  }
})

test('attempts with a negative count are no record', () => {
  expect(attemptsIn(Buffer.from(encodeAttempts({ ...noAttempts, caused: -1 })))).toBe(noAttempts)
})
