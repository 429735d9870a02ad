/** Parses JSON that a user has written, and refuses an integer that would arrive with other digits. */
import { thrownMessage } from '../base/errors.js'
import { mapLargeIntegers } from '../base/large-integers.js'
import { mayHoldSecret } from './typed-secrets.js'

interface Refusals {
  /** `problem` is the parser's message. */
  readonly invalid: (problem: string) => Error
  /** `predicate` is the rest of a sentence about the text. */
  readonly rounded: (predicate: string) => Error
}

/** @throws what `refusals` make. */
export function parseTypedJson(text: string, refusals: Refusals): unknown {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    // The parser quotes the text around an unexpected token.
    const problem = thrownMessage(error)
    throw refusals.invalid(mayHoldSecret(text) ? problem.replace(/(?<=^Unexpected token) .*/s, '') : problem)
  }
  mapLargeIntegers(text, (integer) => {
    if (!isRounded(integer.replace('-', ''))) return integer
    throw refusals.rounded(
      `has the number ${integer}, which JavaScript would round; quote it as a JSON string, "${integer}"`,
    )
  })
  return value
}

/** Some large integers, such as 10^18, are written again with the same digits. */
function isRounded(digits: string): boolean {
  // From 1e21 on, JavaScript writes an exponent in place of the last zeros.
  const [mantissa = '', exponent = '0'] = String(Number(digits)).split('e+')
  return mantissa.replace('.', '').padEnd(Number(exponent) + 1, '0') !== digits
}
