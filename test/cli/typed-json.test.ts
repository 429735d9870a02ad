/** Which numbers of a user's JSON are refused. */
import { expect, test } from 'vitest'
import { parseTypedJson } from '../../src/cli/typed-json.js'

const parse = (text: string): unknown => parseTypedJson(text, { invalid: Error, rounded: Error })

test.each([
  '9007199254740993',
  '-9007199254740993',
  // A double holds 2 ** 60 exactly, but is written with other digits.
  '1152921504606846976',
  '1000000000000000000001',
  '9'.repeat(400),
])('refuses the integer %s, wherever it stands', (integer) => {
  for (const text of [integer, `[1.5,${integer}]`, `{"a\\\\":{"b\\"":\n${integer}}}`]) {
    expect(() => parse(text)).toThrow(`has the number ${integer},`)
  }
})

test.each([
  '9007199254740992',
  '750727362669609000',
  '1000000000000000000000',
  '-1234500000000000000000000',
  '1e21',
  '750727362669608961e0',
  '0.12345678901234567890123',
  '750727362669608961.5',
  '-0',
  '"750727362669608961"',
  '{"750727362669608961":"a \\" 750727362669608961"}',
])('passes %s', (text) => {
  expect(parse(text)).toEqual(JSON.parse(text))
})
