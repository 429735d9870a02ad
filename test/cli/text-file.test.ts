/** Text files in the encodings of editors and shells. */
import { expect, test } from 'vitest'
import { decodeText } from '../../src/cli/text-file.js'

test('Windows-1252 has letters and signs where Latin-1 has control characters', () => {
  expect(decodeText(Buffer.from('\x8akoda, K\xf6ln: \x935 \x80\x94 \x96 \x9f', 'latin1'))).toBe(
    'Škoda, Köln: “5 €” – Ÿ',
  )
})
