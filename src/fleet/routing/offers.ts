/**
 * Declines an offer to switch a connection to HTTP/2 or TLS, and lets the server handle the request as an ordinary one.
 *
 * curl, Java's HttpClient and Apache's add such offers to ordinary requests. A server ignores them until it has an
 * `upgrade` listener. From then on that listener gets them, and Node has no public way to give one back.
 */
import http, { type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { pairsOf } from './headers.js'

/** Node's HTTP server sets these: itself, its parser, and the response that is being written to the socket. */
export type ServerSocket = Socket & {
  readonly server?: Server & { shouldUpgradeCallback?: (request: IncomingMessage) => boolean }
  readonly parser?: { onIncoming(request: IncomingMessage, shouldKeepAlive: boolean): void } | null
  readonly _httpMessage?: ServerResponse | null
}

const offeredProtocol = /^(h2c?(-\d+)?|(http|tls)(\/[\d.]+)?)$/i
/** From version 26 on, Node parses the body of an upgrade. Earlier versions leave its bytes on the socket. */
const parsesBodies = Number.parseInt(process.versions.node, 10) >= 26
const defaultMaxHeadersCount = 1_000

/** Whether the request only offers another transport, and its server has a handler for ordinary requests. */
export function isDeclinable(request: IncomingMessage, { server }: ServerSocket): boolean {
  if (server === undefined || server.listenerCount('request') === 0 || !isOffer(request)) return false
  // Node drops the headers beyond this limit. Without a dropped `Content-Length`, the body would pass for a request.
  const limit = server.maxHeadersCount ?? defaultMaxHeadersCount
  return limit <= 0 || request.rawHeaders.length < 2 * limit
}

function isOffer({ headers }: IncomingMessage): boolean {
  return (headers.upgrade ?? '').split(',').every((protocol) => offeredProtocol.test(protocol.trim()))
}

/** `stream` is the socket of the `upgrade` event. Node 26 gives a wrapper of `socket` if the body was incomplete. */
export function decline(request: IncomingMessage, socket: ServerSocket, stream: Duplex, head: Buffer): void {
  declineLaterOffers(socket)
  // While the socket refers to its wrapper, Node emits no further `upgrade` event for the connection.
  const wrapperKey = Object.getOwnPropertySymbols(socket).find((key) => Reflect.get(socket, key) === stream)
  if (stream !== socket && wrapperKey !== undefined) Reflect.set(socket, wrapperKey, undefined)
  if (!request.complete && socket.parser) {
    // The parser is still reading the body, exactly as if `shouldUpgradeCallback` had declined.
    const isClosing = request.httpVersionMinor === 0 || /\bclose\b/i.test(request.headers.connection ?? '')
    socket.parser.onIncoming(Object.assign(request, { upgrade: false }), !isClosing)
    socket.resume()
    return
  }
  const unparsed = [requestHead(request), ...(parsesBodies ? framedBody(request) : []), head]
  if (stream !== socket) {
    unparsed.push(...buffered(stream))
    socket.removeAllListeners('data').pause()
  }
  // Given back at once, because a socket without buffered bytes may end while the earlier responses are sent.
  socket.unshift(Buffer.concat(unparsed))
  afterEarlierResponses(socket, () => {
    // An earlier response may have started the keep-alive timer, of which the new parser knows nothing.
    socket.setTimeout(0)
    // Emitting `connection` again would make the app's own listeners count the socket twice.
    Reflect.get(http, '_connectionListener').call(socket.server, socket)
    socket.resume()
  })
}

const decliningServers = new WeakSet<Server>()

// Each wrapper leaves listeners on its socket, and a client may repeat its offer with every request of a connection.
function declineLaterOffers({ server }: ServerSocket): void {
  const shouldUpgrade = server?.shouldUpgradeCallback
  if (server === undefined || shouldUpgrade === undefined || decliningServers.has(server)) return
  decliningServers.add(server)
  server.shouldUpgradeCallback = (request) => !isOffer(request) && shouldUpgrade.call(server, request)
}

function requestHead({ method, url, httpVersion, rawHeaders }: IncomingMessage): Buffer {
  const fields = pairsOf(rawHeaders).filter(([name]) => name.toLowerCase() !== 'upgrade')
  return section(`${method} ${url} HTTP/${httpVersion}`, fields)
}

function framedBody(request: IncomingMessage): Buffer[] {
  const body = Buffer.concat(buffered(request))
  if (request.headers['transfer-encoding'] === undefined) return [body]
  const chunk = body.length === 0 ? [] : [Buffer.from(`${body.length.toString(16)}\r\n`), body, Buffer.from('\r\n')]
  return [...chunk, section('0', pairsOf(request.rawTrailers))]
}

function section(firstLine: string, fields: readonly [string, string][]): Buffer {
  return Buffer.from([firstLine, ...fields.map(([name, value]) => `${name}: ${value}`), '', ''].join('\r\n'), 'latin1')
}

function buffered(stream: IncomingMessage | Duplex): Buffer[] {
  const chunks: Buffer[] = []
  while (stream.readableLength > 0) chunks.push(stream.read())
  return chunks
}

/** With pipelining, earlier responses may be unfinished. The server no longer passes `drain` on to them. */
function afterEarlierResponses(socket: ServerSocket, callback: () => void): void {
  const earlier = socket._httpMessage
  if (!socket.writable) socket.destroySoon()
  else if (!earlier) callback()
  else {
    const drained = (): unknown => earlier.emit('drain')
    socket.on('drain', drained)
    earlier.once('close', () => afterEarlierResponses(socket.off('drain', drained), callback))
  }
}
