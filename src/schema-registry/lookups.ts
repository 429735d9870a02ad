/**
 * The only file that imports `@kafkajs/confluent-schema-registry`. The package knows the routes, follows references and compiles schemas.
 *
 * `requests.ts` makes the requests: the package's own have no deadline, report network failures as status 400, and
 * share retry options across the process. Each lookup gets a new instance, because the package's cache has no limit.
 */
import { SchemaRegistry as Client } from '@kafkajs/confluent-schema-registry'
import { coordinationError, isCoordinationError } from '../base/errors.js'
import type { Deadline } from '../cluster/deadline.js'
import { jsonOptions, withDefaultId } from './json-options.js'
import type { CodecOptions, RegistrySettings } from './options.js'
import { requestSchema } from './requests.js'
import { avroSchema, type CompiledAvro, type CompiledSchema, jsonSchema, type Schema } from './schemas.js'

/** @throws `REGISTRY`, `UNSUPPORTED`; the signal's reason. */
export function lookUpId(settings: RegistrySettings, subject: string, options: CodecOptions): Promise<number> {
  const { version, signal } = options
  const client = clientOf(settings, signal)
  return version === undefined ? client.getLatestSchemaId(subject) : client.getRegistryId(subject, version)
}

/** @throws `REGISTRY`, `UNSUPPORTED` */
export async function lookUpSchema(settings: RegistrySettings, id: number): Promise<Schema> {
  try {
    const compiled = (await clientOf(settings).getSchema(id)) as CompiledSchema | CompiledAvro
    return 'createResolver' in compiled ? avroSchema(id, compiled) : jsonSchema(id, compiled)
  } catch (cause) {
    if (isCoordinationError(cause)) throw cause
    const message = `Schema ${id} of ${settings.url} cannot be compiled (${String(cause)}); see the options avro and json`
    throw coordinationError('UNSUPPORTED', message, { wanted: 'a schema that avsc or Ajv compiles' }, { cause })
  }
}

/** All requests of the client share one deadline. */
function clientOf(settings: RegistrySettings, signal?: AbortSignal): Client {
  const { url: host, avro, json, runtime, timeoutMs } = settings
  const deadline: Deadline = { expiresAt: runtime.monotonicNow() + timeoutMs, ...(signal !== undefined && { signal }) }
  const respond = async (url: string, referenceName: unknown): Promise<never> => {
    const answer = await requestSchema(settings, url, deadline)
    checkType(url, answer.schemaType ?? 'AVRO')
    const isJsonReference = answer.schemaType === 'JSON' && typeof referenceName === 'string'
    const schema = isJsonReference ? withDefaultId(answer.schema, referenceName) : answer.schema
    // The package reads nothing else of a response, and does not export its class.
    return { data: () => ({ ...answer, schema }) } as never
  }
  return new Client(
    {
      host,
      middlewares: [() => ({ response: (_next, _renew, request) => respond(request.url(), request.params().name) })],
    },
    // avsc adds each named type to `registry`, and would refuse the next version of the same name.
    { AVRO: { ...avro, registry: { ...avro?.registry } }, JSON: jsonOptions(json) },
  )
}

/** For Protobuf the package leaves out the message indexes of Confluent's format, so other clients could not read the records. */
function checkType(url: string, type: string): void {
  if (type === 'AVRO' || type === 'JSON') return
  const message = `The schema at ${url} is of type ${type}; use Avro or JSON Schema, or give send a codec of your own`
  throw coordinationError('UNSUPPORTED', message, { wanted: 'Avro or JSON Schema' })
}
