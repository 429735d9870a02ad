/** The public list of `mandate/schema-registry`. */
export type { CodecOptions, SchemaRegistryOptions } from './options.js'
export type { RegistryCodec } from './registry.js'
export { SchemaRegistry } from './registry.js'
export type { RecordSource } from './values.js'
