/** The schemas that were used last, by a key that never changes its schema, so no entry expires. */
import { takeFirst } from '../base/maps.js'

export class SchemaCache<Schema> {
  readonly #max: number
  /** The least recently used first. */
  readonly #known = new Map<string, Schema>()
  /** Apart from the known ones, so that unknown ids push no schema out while the registry is away. */
  readonly #lookups = new Map<string, Promise<Schema>>()

  constructor(max: number) {
    this.#max = max
  }

  /** Callers that wait for the same key share one look-up. A failure is not remembered. */
  get(key: string, lookUp: () => Promise<Schema>): Promise<Schema> {
    const known = this.#known.get(key)
    if (known !== undefined) return Promise.resolve(this.#remember(key, known))
    const lookup =
      this.#lookups.get(key) ??
      lookUp()
        .then((schema) => this.#remember(key, schema))
        .finally(() => this.#lookups.delete(key))
    this.#lookups.set(key, lookup)
    return lookup
  }

  #remember(key: string, schema: Schema): Schema {
    this.#known.delete(key)
    this.#known.set(key, schema)
    if (this.#known.size > this.#max) takeFirst(this.#known)
    return schema
  }
}
