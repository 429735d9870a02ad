/** Makes Ajv compile JSON Schemas as registries store them. */

import { isObject } from '../../base/option-checks.js'
import { ajvOfPackage } from '../engines.js'
import type { Ajv, Validate } from './ajv.js'
import { asDraft7, withJavaScriptPatterns } from './drafts.js'

interface JsonOptions {
  readonly ajvInstance?: Ajv
  readonly keywords?: unknown
  readonly multipleOfPrecision?: number
}

/** Registries take keywords, formats and drafts that Ajv does not know, and have checked the schema already. */
const lenient = { strict: false, validateSchema: false, logger: false } as const

export interface CompiledJson {
  readonly read: Validate
  readonly write: Validate
}

/** `references` are by name. A user's Ajv has its own draft and keywords, so only patterns are rewritten for it. */
export async function compileJson(
  root: unknown,
  references: ReadonlyMap<string, unknown>,
  options: JsonOptions,
): Promise<CompiledJson> {
  const ajv = options.ajvInstance ?? (await newAjv(options))
  const compileFor = (use: keyof CompiledJson): Validate =>
    compileWith(ajv, root, references, (schema) =>
      withJavaScriptPatterns(options.ajvInstance ? schema : asDraft7(schema, root, use)),
    )
  const read = compileFor('read')
  const isOneCheck = options.ajvInstance !== undefined || Object(root).$schema !== undefined
  return { read, write: isOneCheck ? read : compileFor('write') }
}

function compileWith(
  ajv: Ajv,
  root: unknown,
  references: ReadonlyMap<string, unknown>,
  prepare: (schema: unknown) => unknown,
): Validate {
  const known = (): string[] => Object.keys({ ...ajv.refs, ...ajv.schemas })
  const before = new Set(known())
  try {
    const main = prepare(root)
    // A registry resolves `$ref` by the name of a reference, and Ajv by `$id`, relative to that of the referrer.
    const named = [...references].map(([name, given]) => {
      const schema = prepare(given)
      return { name, schema: { $id: name, ...(isObject(schema) ? schema : { allOf: [schema] }) } }
    })
    for (const { schema } of named) if (!known().includes(schema.$id)) ajv.addSchema(schema)
    const bases = [main, ...named.map(({ schema }) => schema)].map((schema) => String(Object(schema).$id))
    for (const { name, schema } of named) {
      const resolved = bases.filter((base) => URL.canParse(name, base)).map((base) => new URL(name, base).href)
      for (const key of [name, ...resolved])
        if (!bases.includes(key) && !known().includes(key)) ajv.addSchema(schema, key)
    }
    return ajv.compile(main)
  } finally {
    // Ajv keeps each schema under its `$id`, and would refuse the next version of it.
    for (const id of known()) if (!before.has(id)) ajv.removeSchema(id)
  }
}

async function newAjv(options: JsonOptions): Promise<Ajv> {
  const ajv = await ajvOfPackage({ ...lenient, ...options })
  if (options.multipleOfPrecision !== undefined) return ajv
  ajv.removeKeyword('multipleOf')
  ajv.addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    errors: false,
    error: { message: ({ schema }: { readonly schema: number }) => `must be multiple of ${schema}` },
    validate: isMultiple,
  })
  return ajv
}

/** Java divides decimals. In binary, 19.99 is no multiple of 0.01. */
function isMultiple(divisor: number, value: number): boolean {
  if (!Number.isFinite(value) || !(divisor > 0)) return false
  if (Number.isSafeInteger(value / divisor)) return true
  const [dividend, unit] = [decimalOf(value), decimalOf(divisor)]
  const least = Math.min(dividend.exponent, unit.exponent)
  const scaled = ({ digits, exponent }: typeof unit): bigint => digits * 10n ** BigInt(exponent - least)
  return scaled(dividend) % scaled(unit) === 0n
}

function decimalOf(value: number): { readonly digits: bigint; readonly exponent: number } {
  const [mantissa = '', exponent] = value.toExponential().split('e')
  const [whole, fraction = ''] = mantissa.split('.')
  return { digits: BigInt(`${whole}${fraction}`), exponent: Number(exponent) - fraction.length }
}
