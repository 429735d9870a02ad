/**
 * The only file that imports `@kafkajs/confluent-schema-registry`, which brings avsc and Ajv and exports neither.
 *
 * A strict package manager hides a package's dependencies from us, and a bundler cannot follow a path that is computed.
 * So the package compiles a trivial schema, without a request, and the result leads to its compiler.
 */
import { SchemaRegistry as Client } from '@kafkajs/confluent-schema-registry'
import type { Avsc } from './avro/avsc.js'
import type { Ajv } from './json/ajv.js'

export async function avscOfPackage(): Promise<Avsc> {
  let prototype: object = await compiledByPackage('AVRO', '"null"', {})
  while (!('forSchema' in prototype.constructor)) prototype = Object.getPrototypeOf(prototype)
  return prototype.constructor as Avsc
}

/** A new instance with these options. */
export async function ajvOfPackage(options: { readonly keywords?: unknown }): Promise<Ajv> {
  let ajv: Ajv | undefined
  const probe = {
    keyword: 'mandateProbe',
    code({ it }: { readonly it: { readonly self: Ajv } }): void {
      ajv = it.self
    },
  }
  const { keywords = [] } = options
  const withProbe = Array.isArray(keywords) ? [...keywords, probe] : { ...Object(keywords), mandateProbe: probe }
  await compiledByPackage('JSON', '{"mandateProbe":true}', { ...options, keywords: withProbe })
  if (ajv === undefined) throw new Error('this version of @kafkajs/confluent-schema-registry does not use Ajv')
  return ajv
}

function compiledByPackage(schemaType: 'AVRO' | 'JSON', schema: string, options: object): Promise<object> {
  // The package reads nothing else of a response, and does not export its class.
  const response = async (): Promise<never> => ({ data: () => ({ schemaType, schema }) }) as never
  const client = new Client(
    { host: 'http://unused.invalid', middlewares: [() => ({ response })] },
    { [schemaType]: options },
  )
  return client.getSchema(1)
}
