/**
 * Validates by a schema that has `unevaluatedProperties` or `unevaluatedItems`. The only file that imports
 * `@cfworker/json-schema`.
 *
 * Ajv ignores both keywords here. So it accepts too much, and below `oneOf`, `not` and `if` it refuses too much.
 */
import { Validator } from '@cfworker/json-schema'
import type { SchemaFile } from '../schemas.js'
import type { AjvError, CompiledJson, Validate } from './ajv.js'
import { asModernDraft, isStandardKeyword, usesKeyword, withJavaScriptPatterns } from './drafts.js'
import { linked } from './references.js'

const keywords = ['unevaluatedProperties', 'unevaluatedItems']

/** Returns `ofAjv` itself if no file has the keywords. `files` are `main` and all that it refers to. */
export function withUnevaluated(ofAjv: CompiledJson, main: SchemaFile, files: readonly SchemaFile[]): CompiledJson {
  if (!files.some(({ text }) => text.includes('unevaluated'))) return ofAjv
  const parsed: unknown = JSON.parse(main.text)
  const draft = files.some(({ text }) => usesKeyword(JSON.parse(text), ['$recursiveRef'])) ? '2019-09' : '2020-12'
  const { root, others, unresolved } = linked(main, (schema) =>
    withJavaScriptPatterns(asModernDraft(schema, parsed, draft)),
  )
  if (!usesKeyword([root, ...others], keywords)) return ofAjv
  // Only Ajv knows the target of such a reference, which may evaluate anything.
  for (const node of unresolved) {
    delete node.$ref
    node.allOf = [node.allOf ?? [], { additionalProperties: true, items: true }].flat()
  }
  const validator = new Validator(root, { defaultDraft: draft, formatAssertions: false })
  for (const schema of others) validator.addSchema(schema)
  /** The user's formats and keywords are known to Ajv alone. */
  const binding = (errors: readonly AjvError[]): readonly AjvError[] =>
    errors.filter(({ keyword }) => unresolved.length > 0 || keyword === 'format' || !isStandardKeyword(keyword))
  return {
    // Old records may hold a field that the keywords forbid, and must still be read.
    read(value) {
      const errors = ofAjv.read(value)
      return errors && validator.is(value) ? someOf(binding(errors)) : errors
    },
    write(value) {
      const errors = ofAjv.write(value)
      if (validator.is(value)) return errors && someOf(binding(errors))
      return errors?.every(({ params }) => !params.passingSchemas) ? errors : complaintsOf(validator, value)
    },
  }
}

function someOf(errors: readonly AjvError[]): ReturnType<Validate> {
  return errors.length > 0 ? errors : undefined
}

/** In Ajv's form. The library's own messages quote the value. */
function complaintsOf(validator: Validator, value: unknown): readonly AjvError[] {
  const { errors } = validator.validate(value)
  const depthOf = ({ instanceLocation }: (typeof errors)[number]): number => instanceLocation.split('/').length
  // A part that fails leaves its whole branch unevaluated, so the deepest complaint is the cause.
  const ofKeywords = errors.filter(({ keyword }) => keywords.includes(keyword))
  const sorted = (ofKeywords.length > 0 ? ofKeywords : errors).toSorted((a, b) => depthOf(b) - depthOf(a))
  return sorted.map(({ instanceLocation, keyword, params }) => {
    const instancePath = decodeURIComponent(instanceLocation.slice(1))
    const { property, index }: Record<string, unknown> = { ...params }
    const message = `is not allowed by ${keyword}; correct the value, or register a schema that allows it`
    const step = keywords.includes(keyword) ? (property ?? index) : undefined
    const last = step === undefined ? '' : `/${String(step).replaceAll('~', '~0').replaceAll('/', '~1')}`
    return { keyword, instancePath: instancePath + last, message, params: {} }
  })
}
