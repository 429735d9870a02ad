/** The schemas that were used last, by id. An id never changes its schema, so no entry expires. */
import type { Schema } from './schemas.js'

export class SchemaCache {
  readonly #max: number
  readonly #lookUp: (id: number) => Promise<Schema>
  /** The least recently used first. */
  readonly #known = new Map<number, Schema>()
  /** Apart from the known ones, so that unknown ids push no schema out while the registry is away. */
  readonly #lookups = new Map<number, Promise<Schema>>()

  constructor(max: number, lookUp: (id: number) => Promise<Schema>) {
    this.#max = max
    this.#lookUp = lookUp
  }

  /** Callers that wait for the same id share one look-up. A failure is not remembered. */
  get(id: number): Promise<Schema> {
    const known = this.#known.get(id)
    if (known !== undefined) return Promise.resolve(this.#remember(known))
    const lookup =
      this.#lookups.get(id) ??
      this.#lookUp(id)
        .then((schema) => this.#remember(schema))
        .finally(() => this.#lookups.delete(id))
    this.#lookups.set(id, lookup)
    return lookup
  }

  #remember(schema: Schema): Schema {
    this.#known.delete(schema.id)
    this.#known.set(schema.id, schema)
    if (this.#known.size > this.#max) {
      const [oldest = schema.id] = this.#known.keys()
      this.#known.delete(oldest)
    }
    return schema
  }
}
