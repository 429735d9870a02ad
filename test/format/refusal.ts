import { isCoordinationError } from '../../src/base/errors.js'

/** Throws unless `error` is `FORMAT`, and names a part of `thing` and a place within `bytes`. Without `expect`, which costs far more than decoding. */
export function checkRefusal(error: unknown, thing: string, parts: readonly string[], bytes: Uint8Array): void {
  if (!isCoordinationError(error, 'FORMAT')) throw error
  const { part, offset, message } = error
  const isTold =
    parts.some((field) => part === `${thing}.${field}`) &&
    offset >= 0 &&
    offset <= bytes.byteLength &&
    message.includes(`${part} at byte ${offset} of ${bytes.byteLength}: `)
  if (!isTold) throw new Error(`The refusal of a ${thing} names the wrong part or place`, { cause: error })
}
