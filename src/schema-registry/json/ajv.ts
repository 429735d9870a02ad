/** The part of Ajv 7 and 8 that this folder calls. */

export interface AjvError {
  /** A JSON pointer. Ajv 7 calls it `dataPath`. */
  readonly instancePath?: string
  readonly dataPath?: string
  readonly message?: string
  readonly params: Readonly<Record<string, unknown>>
}

export interface Validate {
  (value: unknown): boolean
  readonly errors?: readonly AjvError[] | null
}

export interface Ajv {
  /** By `$id`. */
  readonly refs: object
  /** By key. */
  readonly schemas: object
  addSchema(schema: unknown, key?: string): unknown
  removeSchema(id: string): unknown
  addKeyword(definition: object): unknown
  removeKeyword(keyword: string): unknown
  compile(schema: unknown): Validate
}
