/**
 * Serves one connection of a client.
 *
 * As in Kafka, requests are served one at a time and in order, so a long poll delays the next request of its
 * connection only. Nothing more is read from the socket while a request is served or while the client does not read its
 * responses. So a connection needs memory for one request, one response and the socket's buffers.
 *
 * A malformed request ends its own connection and no other; the log says why.
 */
import type { Socket } from 'node:net'
import { isError, thrownText } from '../../base/thrown.js'
import type { Node } from '../../kafka/requests/api-table.js'
import { MalformedError } from '../../kafka/wire/bytes/reader.js'
import { messages } from '../../kafka/wire/protocol/messages.js'
import { code } from '../memory/codes.js'
import type { ServedName, ServedRequest, ServedResponse, ServingCluster } from '../memory/served.js'
import { FrameSplitter } from './frame-splitter.js'
import type { DevBrokerLogger } from './log.js'
import { type RequestStart, readBody, readStart, responseFrame } from './request-header.js'
import { servedApis } from './served-apis.js'
import { NoResponse, type ServedApi } from './server-codec.js'

/** The broker that the client is connected to. */
export interface ConversationSite {
  readonly nodeId: number
  readonly cluster: ServingCluster
  readonly advertised: (node: Node) => Node
  readonly log: DevBrokerLogger
}

/** Far above any request to a topic with default settings (1 MiB a batch). A real broker takes 100 MiB by default. */
const largestFrameBytes = 32 * 1024 * 1024

const apis: ReadonlyMap<number, ServedApi> = new Map(servedApis.map((api) => [api.apiKey, api]))

/** Serves the client until its connection ends. Never rejects. */
export async function converse(socket: Socket, site: ConversationSite): Promise<void> {
  // An error after the loop below has ended would otherwise be an uncaught exception.
  socket.on('error', () => {})
  const frames = new FrameSplitter(largestFrameBytes)
  try {
    for await (const chunk of socket) {
      frames.push(chunk)
      for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
        const response = await responseTo(frame, site)
        if (socket.destroyed) return
        if (response !== undefined && !socket.write(response)) await drained(socket)
      }
    }
  } catch (error) {
    const reason = reasonOf(error)
    if (reason !== undefined) site.log.warn({ nodeId: site.nodeId }, `a connection was closed: ${reason}`)
  } finally {
    socket.destroy()
  }
}

/** The response's frame; undefined where there is none. Rejects where the connection must end. */
async function responseTo(frame: Buffer, site: ConversationSite): Promise<Buffer | undefined> {
  const { nodeId, cluster, advertised } = site
  const start = readStart(frame)
  const { apiKey, version } = start
  const api = apis.get(apiKey)
  if (api === undefined) throw new NoResponse('close', `API ${apiKey} version ${version} is not served; use Kafka`)
  if (version < api.minVersion || version > api.maxVersion) {
    if (apiKey === messages.ApiVersions.apiKey) return unknownApiVersions(start)
    const served = `${api.minVersion} to ${api.maxVersion}`
    throw new NoResponse('close', `${api.name} ${version} is not served, only versions ${served}; use Kafka`)
  }
  const { clientId, fields } = readBody(start, api)
  const ask = async <A extends ServedName>(request: ServedRequest<A>): Promise<ServedResponse<A>> => {
    const outcome = await cluster.serve<A>(nodeId, request, { version, clientId })
    if (outcome.kind === 'response') return outcome.response
    throw new NoResponse(outcome.kind)
  }
  try {
    const writeBody = await api.handle(fields, { ask, version, clientId, advertised, apis: servedApis })
    return responseFrame(start, version >= api.flexibleFrom, writeBody)
  } catch (error) {
    if (error instanceof NoResponse && error.kind === 'silence') return undefined
    if (error instanceof MalformedError) throw new MalformedError(`${api.name} ${version}: ${error.message}`)
    throw error
  }
}

/**
 * Responds to an unknown version of ApiVersions as Kafka does: in version 0, with the versions that are served, so that
 * the client can retry (KIP-511).
 */
function unknownApiVersions(start: RequestStart): Buffer {
  const response = { errorCode: code.unsupportedVersion, apis: servedApis }
  return responseFrame(start, false, (fields) => messages.ApiVersions.response.write(fields, response, 0))
}

/** Resolves when the socket can take more, or has closed. */
function drained(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    const settle = (): void => {
      socket.off('drain', settle)
      socket.off('close', settle)
      resolve()
    }
    socket.on('drain', settle)
    socket.on('close', settle)
    if (socket.destroyed || !socket.writableNeedDrain) settle()
  })
}

/** What the log should say of the error; undefined if the client has gone or a test closed the connection. */
function reasonOf(error: unknown): string | undefined {
  if (error instanceof NoResponse) return error.reason
  if (error instanceof MalformedError) return `malformed: ${error.message}`
  const errno: unknown = isError(error) && 'code' in error ? error.code : undefined
  if (errno === 'ECONNRESET' || errno === 'EPIPE' || errno === 'ERR_STREAM_PREMATURE_CLOSE') return undefined
  return thrownText(error)
}
