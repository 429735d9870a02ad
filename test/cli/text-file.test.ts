/** Text is UTF-8, however it is cut into pieces. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeText, pieceDecoder } from '../../src/cli/text-file.js'

const source = { name: 'The input' }

test('UTF-8 gives its text, with or without a byte order mark, wherever it is cut', () => {
  const texts = fc.string({ unit: 'grapheme' }).filter((text) => !/^\ufeff|\0/.test(text))
  const property = fc.property(texts, fc.constantFrom('', '\ufeff'), fc.nat(), (text, mark, cut) => {
    const bytes = Buffer.from(mark + text)
    const at = cut % (bytes.length + 1)
    const decode = pieceDecoder(source)
    expect(decode(bytes.subarray(0, at), { stream: true }) + decode(bytes.subarray(at), { stream: false })).toBe(text)
    expect(decodeText(bytes, source)).toBe(text)
  })
  fc.assert(property, { seed: 1 })
})

test.each([
  ['UTF-16 without a byte order mark', Buffer.from('a=1', 'utf16le'), 'NUL', 'UTF-16'],
  ['UTF-16 with one', Buffer.from('\ufeffa=1', 'utf16le'), 'NUL', 'UTF-16'],
  ['Windows-1252', Buffer.from('K\xf6ln', 'latin1'), 'invalid', 'WINDOWS-1252'],
  ['a cut character', Buffer.from('€').subarray(0, 2), 'invalid', 'WINDOWS-1252'],
])('%s is refused', (_, bytes, cause, encoding) => {
  expect(() => decodeText(bytes, source)).toThrow(
    `The input is not UTF-8 text: it has ${cause} bytes. If it is in ${encoding}, pipe it through \`iconv -f ${encoding} -t UTF-8\``,
  )
})
