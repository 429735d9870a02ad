/** Fetches a schema with its references, and compiles it. */

import { coordinationError, isCoordinationError } from '../base/errors.js'
import { thrownText } from '../base/thrown.js'
import { WarningLimit } from '../base/warning-limit.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { compileAvro } from './avro/compile.js'
import { avroSchema } from './avro/schema.js'
import { avscOfPackage } from './engines.js'
import { compileJson } from './json/compile.js'
import { replaceLargeIntegers } from './json/integers.js'
import { jsonSchema } from './json/schema.js'
import type { CodecOptions, RegistrySettings } from './options.js'
import { outlineOf } from './protobuf/outline.js'
import { untypedSchema } from './protobuf/schema.js'
import { requestSchema, type SchemaResponse } from './requests.js'
import { type Rules, rulesOf } from './rules.js'
import type { Schema, WarnOnce } from './schemas.js'

export interface RegisteredSchema {
  readonly schema: Schema
  readonly rules: Rules
}

/** A subject outside the default context. */
export interface Scope {
  /** Such as `:.prod:`. */
  readonly context: string
  readonly subject: string
}

interface Reference {
  readonly name: string
  readonly text: string
}

/** @throws `REGISTRY`, `UNSUPPORTED`; the signal's reason. */
export async function lookUpVersion(
  settings: RegistrySettings,
  subject: string,
  { version, signal }: CodecOptions,
): Promise<{ readonly schemaId: number; readonly scope: Scope | undefined }> {
  const response = await request(settings, versionPath(subject, version ?? 'latest'), deadlineOf(settings, signal))
  // For a subject without a context, the registry may return one of another context.
  return { schemaId: Number(response.id), scope: scopeOf(response.subject) ?? scopeOf(subject) }
}

/** All requests share one deadline. @throws `REGISTRY`, `UNSUPPORTED` */
export async function lookUpSchema(
  settings: RegistrySettings,
  id: Schema['id'],
  scope: Scope | undefined,
): Promise<RegisteredSchema> {
  const deadline = deadlineOf(settings)
  const query = scope ? `?subject=${encodeURIComponent(scope.subject)}` : ''
  const path = typeof id === 'number' ? `/schemas/ids/${id}${query}` : `/schemas/guids/${id}`
  const name = `Schema ${id} of ${settings.url}${scope ? ` in the context ${scope.context}` : ''}`
  try {
    const response = await request(settings, path, deadline)
    const references = await referencesOf(settings, response, scopeOf(response.subject) ?? scope, deadline)
    const warn = warningsOf(settings, name, id)
    const schema = await compile(settings, id, response, references, warn)
    return { schema, rules: rulesOf(name, response, [response.schema, ...references.map(({ text }) => text)], warn) }
  } catch (cause) {
    if (isCoordinationError(cause)) throw cause
    const message = `${name} cannot be compiled (${thrownText(cause)}); correct the schema in the registry. If it is valid Avro or JSON Schema, pass what it needs in the option avro or json`
    throw coordinationError('UNSUPPORTED', message, { wanted: 'a schema that compiles' }, { cause })
  }
}

async function compile(
  settings: RegistrySettings,
  id: Schema['id'],
  response: SchemaResponse,
  references: readonly Reference[],
  warn: WarnOnce,
): Promise<Schema> {
  if (response.schemaType === 'PROTOBUF') return untypedSchema(id, outlineOf(response.schema))
  if (response.schemaType === 'JSON') {
    const named = new Map<string, unknown>(references.map(({ name, text }) => [name, JSON.parse(text)]))
    const compiled = await compileJson(JSON.parse(response.schema), named, settings.json ?? {})
    return jsonSchema(id, compiled, warn, settings.jsonBigInts)
  }
  // The default of a long may be beyond 2^53.
  const exact = (text: string): unknown => replaceLargeIntegers(text, JSON.parse(text), BigInt)
  // One subject may define several types, and be referred to by each of their names.
  const distinct = [...new Set(references.map(({ text }) => text))].map(exact)
  const compiled = compileAvro(await avscOfPackage(), exact(response.schema), distinct, settings.avro ?? {})
  return avroSchema(id, compiled, warn, settings.avroBytes)
}

/** Each reference comes after those that it needs. */
async function referencesOf(
  settings: RegistrySettings,
  response: SchemaResponse,
  scope: Scope | undefined,
  deadline: Deadline,
  visited = new Set<string>(),
): Promise<readonly Reference[]> {
  let found: readonly Reference[] = []
  for (const { name, subject, version } of (response.references ?? []) as Record<string, string>[]) {
    const qualified = scope && !subject?.startsWith(':.') ? scope.context + subject : String(subject)
    // A schema still needs a reference that was soft-deleted.
    const path = `${versionPath(qualified, String(version))}?deleted=true`
    if (visited.has(`${name} ${path}`)) continue
    visited.add(`${name} ${path}`)
    const referred = await request(settings, path, deadline)
    const needed = await referencesOf(settings, referred, scopeOf(qualified), deadline, visited)
    found = [...found, ...needed, { name: String(name), text: referred.schema }]
  }
  return found
}

async function request(settings: RegistrySettings, path: string, deadline: Deadline): Promise<SchemaResponse> {
  const url = settings.url + path
  const response = await requestSchema(settings, url, deadline)
  const type = response.schemaType ?? 'AVRO'
  if (type === 'AVRO' || type === 'JSON' || type === 'PROTOBUF') return response
  const message = `The schema at ${url} is of type ${type}; use Avro, JSON Schema or Protobuf, or give send a codec of your own`
  throw coordinationError('UNSUPPORTED', message, { wanted: 'Avro, JSON Schema or Protobuf' })
}

function versionPath(subject: string, version: number | string): string {
  return `/subjects/${encodeURIComponent(subject)}/versions/${encodeURIComponent(version)}`
}

function scopeOf(subject: unknown): Scope | undefined {
  const [context] = (typeof subject === 'string' && /^:\.[^:]+:/.exec(subject)) || []
  return context === undefined ? undefined : { context, subject: String(subject) }
}

function deadlineOf({ runtime, timeoutMs }: RegistrySettings, signal?: AbortSignal): Deadline {
  return { expiresAt: runtime.monotonicNow() + timeoutMs, ...(signal !== undefined && { signal }) }
}

function warningsOf({ logger }: RegistrySettings, name: string, schemaId: Schema['id']): WarnOnce {
  const limit = new WarningLimit()
  return (key, problem, fields) => {
    if (!limit.allows(key)) return
    const message = `${name}: ${problem}`
    try {
      if (logger) return logger.warn({ schemaId, ...fields }, message)
    } catch {
      // A logger that throws must not make a good record look bad.
    }
    process.emitWarning(message, { type: 'MandateWarning' })
  }
}
