/** Makes Ajv compile JSON Schemas as registries store them. */

/** The part of Ajv that the package calls. */
interface Compiler {
  addSchema(schema: object): unknown
  compile(schema: object): unknown
}

interface Ajv extends Compiler {
  /** By `$id`. */
  readonly refs: object
  removeSchema(id: string): unknown
}

/** Registries take keywords, formats and drafts that Ajv does not know, and have checked the schema already. */
const lenient = { strict: false, validateSchema: false, logger: false } as const

/** The package's options for one look-up. */
export function jsonOptions(json: { readonly ajvInstance?: Ajv } | undefined): object {
  return json?.ajvInstance ? { ajvInstance: forgetful(json.ajvInstance) } : { ...lenient, ...json }
}

/** A registry resolves `$ref` by the name of a reference, and Ajv by `$id`. */
export function withDefaultId(schemaText: string, referenceName: string): string {
  const schema: unknown = JSON.parse(schemaText)
  return JSON.stringify({ $id: referenceName, ...(typeof schema === 'object' ? schema : { allOf: [schema] }) })
}

/** Ajv keeps each schema under its `$id`, and would refuse the next version of it. */
function forgetful(ajv: Ajv): Compiler {
  const references: object[] = []
  return {
    addSchema: (schema) => references.push(schema),
    compile(schema) {
      const before = new Set(Object.keys(ajv.refs))
      try {
        for (const reference of references) ajv.addSchema(reference)
        return ajv.compile(schema)
      } finally {
        for (const id of Object.keys(ajv.refs)) if (!before.has(id)) ajv.removeSchema(id)
      }
    },
  }
}
