/** Makes Ajv compile JSON Schemas as registries store them. */

import { ajvOfPackage } from '../engines.js'
import type { SchemaFile } from '../schemas.js'
import type { Ajv, CompiledJson, Validate } from './ajv.js'
import { asDraft7, withJavaScriptPatterns } from './drafts.js'
import { linked } from './references.js'
import { withUnevaluated } from './unevaluated.js'

interface JsonOptions {
  readonly ajvInstance?: Ajv
  readonly keywords?: unknown
  readonly multipleOfPrecision?: number
}

/** Registries take keywords, formats and drafts that Ajv does not know, and have checked the schema already. */
const lenient = { strict: false, validateSchema: false, logger: false } as const

const changingOptions = ['ajvInstance', 'keywords', 'useDefaults', 'coerceTypes', 'removeAdditional']

/**
 * `files` are `main` and all that it refers to. A user's Ajv has its own draft and keywords, so only patterns are
 * rewritten for it.
 */
export async function compileJson(
  main: SchemaFile,
  files: readonly SchemaFile[],
  options: JsonOptions,
): Promise<CompiledJson> {
  const root: unknown = JSON.parse(main.text)
  const ajv = options.ajvInstance ?? (await newAjv(options))
  const compileFor = (use: 'read' | 'write'): Validate =>
    compileWith(ajv, main, (schema) =>
      withJavaScriptPatterns(options.ajvInstance ? schema : asDraft7(schema, root, use)),
    )
  const read = compileFor('read')
  const isOneCheck = options.ajvInstance !== undefined || Object(root).$schema !== undefined
  const compiled = { read, write: isOneCheck ? read : compileFor('write') }
  const complete = ajv.getKeyword('unevaluatedProperties') ? compiled : withUnevaluated(compiled, main, files)
  if (changingOptions.some((name) => Reflect.get(options, name))) return complete
  return { ...complete, askedNames: stringsIn(files) }
}

/** All keys and texts, whatever they mean. */
function stringsIn(files: readonly SchemaFile[]): readonly string[] {
  const strings = new Set<string>()
  for (const { text } of files) {
    JSON.parse(text, (key, value: unknown) => {
      strings.add(key)
      if (typeof value === 'string') strings.add(value)
    })
  }
  return [...strings]
}

function compileWith(ajv: Ajv, main: SchemaFile, prepare: (schema: unknown) => unknown): Validate {
  const known = (): string[] => Object.keys({ ...ajv.refs, ...ajv.schemas })
  const before = new Set(known())
  try {
    const { root, others } =
      main.references.size > 0
        ? linked(main, prepare, ajv.opts.schemaId)
        : { root: prepare(JSON.parse(main.text)), others: [] }
    for (const schema of others) ajv.addSchema(schema)
    const validate = ajv.compile(root)
    return (value) => (validate(value) ? undefined : (validate.errors ?? []))
  } finally {
    // Ajv keeps each schema under its `$id`, and would refuse the next version of it.
    for (const id of known()) if (!before.has(id)) ajv.removeSchema(id)
  }
}

async function newAjv(options: JsonOptions): Promise<Ajv> {
  // Without `ownProperties`, each object seems to have properties such as `constructor`.
  const settings = { ...lenient, ownProperties: true, ...options }
  const ajv = await ajvOfPackage(settings)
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
