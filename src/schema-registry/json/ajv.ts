/** The part of Ajv 7 and 8 that this folder calls. */

export interface AjvError {
  /** A JSON pointer. Ajv 7 calls it `dataPath`. */
  readonly instancePath?: string
  readonly dataPath?: string
  readonly keyword: string
  readonly message?: string
  readonly params: Readonly<Record<string, unknown>>
}

/** Undefined for a valid value. */
export type Validate = (value: unknown) => readonly AjvError[] | undefined

export interface CompiledJson {
  readonly read: Validate
  readonly write: Validate
  /**
   * Each name that `write` may ask an object for. Undefined if `write` must get a copy of the value, because it may
   * change it, as Ajv's `useDefaults` and a user's keywords do.
   */
  readonly askedNames?: readonly string[]
}

interface AjvValidate {
  (value: unknown): boolean
  readonly errors?: readonly AjvError[] | null
}

export interface Ajv {
  /** `schemaId` is `id` in the Ajv for draft 04. */
  readonly opts: { readonly schemaId?: string }
  /** By `$id`. */
  readonly refs: object
  /** By key. */
  readonly schemas: object
  addSchema(schema: unknown, key?: string): unknown
  removeSchema(id: string): unknown
  addKeyword(definition: object): unknown
  getKeyword(keyword: string): unknown
  removeKeyword(keyword: string): unknown
  compile(schema: unknown): AjvValidate
}
