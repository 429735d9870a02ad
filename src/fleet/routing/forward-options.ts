/** The options of `Fleet.forward` and `Fleet.forwardUpgrade`, and their check. */

import { type IncomingHttpHeaders, type OutgoingHttpHeaders, validateHeaderName, validateHeaderValue } from 'node:http'
import { coordinationError } from '../../base/errors.js'
import { optionChecker } from '../../base/option-checks.js'
import { aBoolean, unchecked } from '../../base/option-rules.js'
import type { HeaderFields } from './headers.js'

/** Options of `Fleet.forward`. */
export interface ForwardOptions {
  /** Redirect (307) to the owner instead of proxying. Use it only if clients can reach every member. Default false. */
  readonly redirect?: boolean | undefined
  /**
   * The headers to send to the owner. Default: `request.headers` in a gateway, and what the caller sent in a member,
   * whose middleware runs again on the owner. Headers that frame the body, such as `Content-Length`, are never taken
   * from this option.
   */
  readonly headers?: IncomingHttpHeaders | OutgoingHttpHeaders | undefined
  /**
   * The request's body, if a parser has read it: bytes, text, or a parsed JSON value or form, as its `Content-Type`
   * says. Under a JSON type, a string counts as a parsed value, so pass JSON text as a `Buffer`. Default:
   * `request.rawBody`, or else `request.body`.
   */
  readonly body?: unknown
}

/** Options of `Fleet.forwardUpgrade`. */
export type ForwardUpgradeOptions = Pick<ForwardOptions, 'headers'>

const checkForward = optionChecker<ForwardOptions>('fleet.forward', {
  redirect: aBoolean,
  headers: unchecked,
  body: unchecked,
})
const checkUpgrade = optionChecker<ForwardUpgradeOptions>('fleet.forwardUpgrade', { headers: unchecked })

/** @throws `CONFIG` */
export function forwardSettingsOf(options: ForwardOptions): { redirect: boolean; given: HeaderFields | undefined } {
  checkForward(options)
  const { redirect = false, headers } = options
  return { redirect, given: headers === undefined ? undefined : givenFields(headers) }
}

/** @throws `CONFIG` */
export function upgradeSettingsOf(options: ForwardUpgradeOptions): { given: HeaderFields | undefined } {
  checkUpgrade(options)
  return { given: options.headers === undefined ? undefined : givenFields(options.headers) }
}

/** @throws `CONFIG`, which shows no value, because headers hold credentials */
export function givenFields(headers: unknown): HeaderFields {
  if (typeof headers !== 'object' || headers === null || Symbol.iterator in headers) {
    const message = 'headers must be a plain object of names and values, such as request.headers'
    throw coordinationError('CONFIG', message, { option: 'headers' })
  }
  const fields: HeaderFields = new Map()
  for (const [name, value] of Object.entries(headers)) {
    const values: unknown[] = value === undefined ? [] : [value].flat()
    if (!values.every((line) => isValid(name, line))) {
      const wanted = 'a name without spaces, and a number or Latin-1 text without line breaks; encode other text'
      throw coordinationError('CONFIG', `The header ${JSON.stringify(name)} is invalid: it needs ${wanted}`, {
        option: 'headers',
      })
    }
    if (values.length === 0) fields.delete(name.toLowerCase())
    else fields.set(name.toLowerCase(), { name, values: values.map(String) })
  }
  return fields
}

function isValid(name: string, value: unknown): boolean {
  try {
    validateHeaderName(name)
    validateHeaderValue(name, String(value))
    return typeof value === 'string' || typeof value === 'number'
  } catch {
    return false
  }
}
