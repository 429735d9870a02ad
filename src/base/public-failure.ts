/**
 * What the fleet topic and the notes topic may say about an error. Pure.
 *
 * All services read those topics, so an error's text is left out. A program may put any text into a name or a code
 * too, so those pass only if they look like constants.
 */
import { errorsIn, type Failure, fieldOf, isError, orUndefined } from './thrown.js'

const maxLength = 48
const constants = [
  /^[A-Z\d]{1,5}$/, // 503, 42P01
  /^-\d{1,5}$/,
  /^[A-Z]+\d?(_[A-Z]+\d?)*$/, // ECONNRESET, ERR_HTTP2_ERROR
  /^[a-z]+(_[a-z]+)*$/, // card_declined
  /^([A-Z][a-z\d]?)?([A-Z]{1,5}[a-z]{2,}\d?)+$/, // TypeError, S3ServiceException
]

/** `error` is the name. `reason` is the code, or else the first code of a cause. */
export function publicFailureOf(thrown: unknown): Failure {
  const reason = [...errorsIn(thrown)].map((one) => constantIn(one, 'code')).find((code) => code !== undefined)
  return { error: constantIn(thrown, 'name') ?? 'Error', ...(reason !== undefined && { reason }) }
}

/**
 * The name and the code of the error, and then those of its causes. A cause may be a user's record, whose `name` looks
 * like a constant. So only an `Error` gives its name. Some drivers throw plain objects with a message and a code.
 */
export function publicErrorsOf(thrown: unknown): readonly { readonly name: string; readonly code?: string }[] {
  return [...errorsIn(thrown)].map((one) => {
    const name = orUndefined(() => isError(one)) ? constantIn(one, 'name') : undefined
    const code = typeof fieldOf(one, 'message') === 'string' ? constantIn(one, 'code') : undefined
    return { name: name ?? 'Error', ...(code !== undefined && { code }) }
  })
}

function constantIn(error: unknown, field: 'name' | 'code'): string | undefined {
  const value = fieldOf(error, field)
  const text = typeof value === 'string' || typeof value === 'number' ? String(value) : ''
  return text.length <= maxLength && constants.some((pattern) => pattern.test(text)) ? text : undefined
}
