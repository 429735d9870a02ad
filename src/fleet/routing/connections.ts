/** The pooled connections over which pods forward requests to each other, at both of their ends. */
import type { ClientRequest, RequestOptions } from 'node:http'
import http from 'node:http'
import https from 'node:https'
import { isIP, type Socket } from 'node:net'
import type { HttpExchange } from './exchange.js'

// `timeout` limits how long connecting may take, and how long a pooled connection may stay idle. A request sent while
// the server closes an idle connection would fail with an unknown outcome and could not be retried, so this side closes
// first. Idle pooled sockets do not keep the process alive.
const pooling = { keepAlive: true, timeout: 2_000 }
const plain = { module: http, agent: new http.Agent(pooling), connected: 'connect' }
const secure = { module: https, agent: new https.Agent(pooling), connected: 'secureConnect' }
/** The limit on the owner's response headers: as much as browsers accept. Node's default is only 16 KiB. */
const maxHeaderSize = 256 * 1024

/** Makes a request to the member at `url`. Nothing is sent until `onConnected` writes to it. */
export function requestTo(
  url: URL,
  { method, path, headers }: Pick<RequestOptions, 'method' | 'path' | 'headers'>,
  onConnected: () => void,
): ClientRequest {
  const { protocol, port } = url
  const { module, agent, connected } = protocol === 'https:' ? secure : plain
  const hostname = url.hostname.replace(/^\[|\]$/g, '')
  // By default Node checks the certificate against the `Host` header, which is the caller's and not the member's.
  const servername = isIP(hostname) === 0 ? hostname : ''
  // Named one by one, because a spread with further fields is slow.
  const options = { method, path, headers, protocol, hostname, port, servername, agent, maxHeaderSize, setHost: false }
  // `request` is looked up for each call, because instrumentation may replace it after this module was loaded.
  const request = module.request(options)
  return request.on('socket', (socket) => {
    // Interceptors such as msw and nock put in an agent of their own, which connects only once it has the request.
    if (request.reusedSocket || Reflect.get(request, 'agent') !== agent) return onConnected()
    // Node decodes headers as Latin-1, but sends those of a request with `Expect` in the socket's default encoding.
    socket.setDefaultEncoding('latin1')
    readBeforeFailing(socket)
    socket.once(connected, onConnected)
  })
}

// A server that refuses a large body responds and closes, so the next write fails. Node would destroy the socket at
// once, with the response unread in the kernel's buffer. Reading a broken connection always ends, so the error can
// wait.
function readBeforeFailing(socket: Socket): void {
  type Done = (error?: Error | null) => void
  const afterReading =
    (done: Done): Done =>
    (error) => {
      if (!error || socket.readableEnded || socket.destroyed) return done(error)
      const fail = (): void => {
        socket.off('end', fail).off('close', fail)
        done(error)
      }
      socket.on('end', fail).on('close', fail)
    }
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk, encoding, done) => write(chunk, encoding, afterReading(done))
  if (writev !== undefined) socket._writev = (chunks, done) => writev(chunks, afterReading(done))
}

/**
 * Lets the connection of a forwarded request stay idle for `extraMs` beyond the server's `keepAliveTimeout`. After a
 * blocked event loop, Node runs that timer before it reads, and so would cut off a request that has arrived meanwhile.
 */
export function extendKeepAlive({ request: { socket }, response }: HttpExchange, extraMs: number): void {
  const whileBusy = socket.timeout
  // The server's own `finish` listener runs first, and starts the timer if the connection stays open.
  response.once('finish', () => {
    const { timeout } = socket
    if (timeout && timeout !== whileBusy) socket.setTimeout(Math.min(timeout + extraMs, 2 ** 31 - 1))
  })
}
