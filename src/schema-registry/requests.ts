/** GET requests for schemas, repeated until a deadline. Nothing here writes to the registry. */
import { get as httpGet, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { type CoordinationError, coordinationError, isCoordinationError } from '../base/errors.js'
import { hideCredentials, thrownText } from '../base/thrown.js'
import { type Deadline, waitWithin } from '../kafka/requests/deadline.js'
import { retry, untilAborted } from '../kafka/requests/retry.js'
import type { RegistrySettings } from './options.js'

export interface SchemaResponse {
  readonly schema: string
  /** Absent for Avro. */
  readonly schemaType?: string
  /** The other fields are as the registry gave them, unchecked. */
  readonly [field: string]: unknown
}

const maxResponseBytes = 16 * 2 ** 20

const remedies: Readonly<Record<number, string>> = {
  401: '; check the option auth',
  403: '; let this user read the subject',
  404: '; register the schema first, or check the option url',
}

/** @throws `REGISTRY`; `CONFIG` for a bad token; the reason of the deadline's signal. */
export async function requestSchema(
  settings: RegistrySettings,
  url: string,
  deadline: Deadline,
): Promise<SchemaResponse> {
  const { runtime, timeoutMs } = settings
  const over = new AbortController()
  const silence = `did not answer within timeoutMs (${timeoutMs} ms); check that it is up, or raise timeoutMs`
  let failure = registryError(url, silence)
  const check = (error: unknown): void => {
    if (isCoordinationError(error, 'CONFIG')) throw error
    if (isCoordinationError(error, 'REGISTRY') && !error.retriable) throw error
    failure = isCoordinationError(error, 'REGISTRY') ? error : unreachableError(url, error)
  }
  const wait = waitWithin<SchemaResponse>(runtime, deadline, () => failure)
  const ask = (): void => {
    const step = (): Promise<SchemaResponse> => requestOnce(settings, url, over.signal)
    retry(runtime, untilAborted(over.signal), { check }, step).then(wait.resolve, wait.reject)
  }
  ask()
  // One connection that has died in silence must not use up the deadline. Its request stays, because it may only be
  // slow.
  const second = runtime.setTimer(timeoutMs / 2, ask)
  return await wait.ended.finally(() => {
    second.cancel()
    over.abort()
  })
}

async function requestOnce(settings: RegistrySettings, url: string, signal: AbortSignal): Promise<SchemaResponse> {
  const authorization = await settings.authorization()
  const headers = {
    accept: 'application/vnd.schemaregistry.v1+json, application/json',
    ...settings.headers,
    ...(authorization !== undefined && { authorization }),
  }
  hideCredentials('registry token', headers.authorization?.split(' ').at(-1))
  const get = url.startsWith('https:') ? httpsGet : httpGet
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { headers, agent: settings.agent, signal }, resolve).on('error', reject)
  })
  const { statusCode: status = 0 } = response
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > maxResponseBytes)
      throw registryError(url, 'answered with more than 16 MiB; check the option url', status)
    chunks.push(chunk)
  }
  const body = fieldsOf(Buffer.concat(chunks))
  if (status !== 200) {
    const words = typeof body.message === 'string' ? ` ${JSON.stringify(thrownText(body.message).slice(0, 200))}` : ''
    throw registryError(url, `answered ${status}${words}${remedies[status] ?? "; see the registry's log"}`, status)
  }
  if (typeof body.schema !== 'string') throw registryError(url, 'answered with no schema; check the option url', status)
  return { ...body, schema: body.schema }
}

/** A proxy before the registry may respond with HTML. */
function fieldsOf(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(body.toString()) ?? {}
  } catch {
    return {}
  }
}

function unreachableError(url: string, cause: unknown): CoordinationError {
  const problem = `could not be reached: ${thrownText(cause)}; check that it is up, and the option url`
  return registryError(url, problem, undefined, cause)
}

function registryError(url: string, problem: string, status?: number, cause?: unknown): CoordinationError {
  const retriable = status === undefined || status >= 500 || status === 408 || status === 429
  const details = { url, retriable, ...(status !== undefined && { status }) }
  return coordinationError('REGISTRY', `The schema registry at ${url} ${problem}`, details, { cause })
}
