/** Finds the integers beyond 2^53 in the text of JSON, because `JSON.parse` silently rounds them. */

/** A string, or a number with its fraction and exponent. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g

/** A number with a fraction or an exponent is not meant to be exact. */
export function isLargeInteger(token: string): boolean {
  return /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))
}

/** Valid JSON with what `replace` gives in place of each large integer. Digits in strings stay. */
export function mapLargeIntegers(json: string, replace: (digits: string) => string): string {
  if (!/(?<![\d."])\d{16}/.test(json)) return json
  return json.replace(tokens, (token) => (isLargeInteger(token) ? replace(token) : token))
}
