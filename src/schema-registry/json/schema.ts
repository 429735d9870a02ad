/** Writes and reads the values of one JSON Schema. */

import { passes } from '../../base/passes.js'
import { kindOf, Misfit, type Schema, type WarnOnce } from '../schemas.js'
import type { AjvError, Validate } from './ajv.js'
import { jsonChangeOf } from './changes.js'
import type { CompiledJson } from './compile.js'
import { replaceLargeIntegers, stringifyWithBigInts } from './integers.js'

export function jsonSchema(id: Schema['id'], compiled: CompiledJson, warn: WarnOnce, hasBigInts = false): Schema {
  const checked = (validate: Validate, text: string, isReaderToBlame: () => boolean): unknown => {
    const value = parseJson(text)
    if (validate(value)) return value
    const [steps, problem] = complaintOf(validate.errors?.[0])
    throw new Misfit(steps, problem, isReaderToBlame())
  }
  const rounded = (digits: string, steps: readonly string[]): number => {
    if (String(Number(digits)) !== digits) {
      const path = steps.join('.')
      warn('integer', `${path || 'the value'} is an integer beyond 2^53 and was rounded; set jsonBigInts`, { path })
    }
    return Number(digits)
  }
  const schema: Schema = {
    id,
    write(value) {
      const text = hasBigInts ? stringifyWithBigInts(value) : JSON.stringify(value)
      if (text === undefined) throw new Misfit([], `is ${kindOf(value)}, wanted JSON`)
      // The text is checked, as readers will do: a Date has become a string in it, and NaN has become null.
      checked(compiled.write, text, () => false)
      const change = text.includes('null') || text.includes('{}') ? jsonChangeOf(value) : undefined
      if (change) throw change
      return Buffer.from(text)
    },
    read(bytes, writer) {
      const text = bytes.toString()
      const value = checked(compiled.read, text, () => writer !== schema && passes(() => writer.read(bytes, writer)))
      return replaceLargeIntegers(text, value, hasBigInts ? BigInt : rounded)
    },
  }
  return schema
}

/** The error of `JSON.parse` quotes the text. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new Misfit([], 'is not valid JSON')
  }
}

/** For a missing or an unknown field, Ajv's pointer names the object around it. */
function complaintOf(error: AjvError | undefined): [steps: readonly string[], problem: string] {
  const pointer = error?.instancePath ?? error?.dataPath ?? ''
  const [, ...steps] = pointer.split('/').map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
  const { missingProperty, additionalProperty, unevaluatedProperty } = error?.params ?? {}
  const unknown = additionalProperty ?? unevaluatedProperty
  if (typeof missingProperty === 'string') return [[...steps, missingProperty], 'is missing']
  if (typeof unknown === 'string') return [[...steps, unknown], 'is not a field of the schema']
  return [steps, error?.message ?? 'does not fit']
}
