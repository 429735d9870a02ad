/**
 * Implements `Fleet.forwardUpgrade`. Node gives an upgrade no response, so one is made on its socket. Until the owner
 * switches protocols, the upgrade is then routed, relayed and refused like any request.
 */
import { type IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { coordinationError } from '../../base/errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import type { CallHealth } from './call-health.js'
import { type HttpExchange, isOver, reply, replyBroken } from './exchange.js'
import { checkEntity, type Forwarder, type Hold, route } from './forward.js'
import { type ForwardUpgradeOptions, upgradeSettingsOf } from './forward-options.js'
import { hasBody } from './headers.js'
import { decline, isDeclinable, type ServerSocket } from './offers.js'
import type { Switch } from './relay.js'
import { writeResponseHead } from './response-head.js'
import { sentRequest } from './sent-request.js'

/** The arguments of a server's `upgrade` event. */
export interface Upgrade {
  readonly request: IncomingMessage
  readonly socket: Duplex
  readonly head: Buffer
}

/**
 * How long the app has to close a socket in its own way before the entity moves. Waiting requests get 503 after 2 s.
 */
const farewellMs = 250

/** Resolves with false if this process owns the entity and the app must take the socket; with true if it must not. */
export async function forwardUpgrade(
  forwarder: Forwarder,
  calls: CallHealth,
  name: string,
  upgrade: Upgrade,
  options: ForwardUpgradeOptions,
): Promise<boolean> {
  const { request, head } = upgrade
  const socket = socketOf(upgrade)
  // The server has removed its own listener. `close` follows every error, and is what the code here acts on.
  // A connection comes here once for each offer that it sends, so the listener must not be added twice.
  for (const stream of [socket, upgrade.socket]) stream.off('error', ignore).on('error', ignore)
  const { given } = upgradeSettingsOf(options)
  // An offer may be for a route without an entity, so the name is not checked.
  if (socket.readable && isDeclinable(request, socket)) {
    decline(request, socket, upgrade.socket, head)
    return true
  }
  checkEntity(name)
  const sent = sentRequest(forwarder, request, given)
  // The caller has gone, or has sent the upgrade before the response to its previous request was complete.
  if (!socket.readable || !socket.writable || socket._httpMessage) {
    socket.destroy()
    return true
  }
  const server = socket.server?.listening === true ? socket.server : undefined
  const { exchange, release } = exchangeOn(request, socket)
  const onSwitch: Switch = (upstreamResponse, owner, ownersHead, hop) => {
    owner.on('error', ignore)
    if (!passSwitch(upstreamResponse, exchange)) return void owner.destroy()
    release()
    // The caller's early bytes go out only now. An owner that refuses would have read them as a further request.
    if (head.length > 0) owner.write(head)
    if (ownersHead.length > 0) socket.write(ownersHead)
    forwarder.tunnels.add(socket, owner, server, hop.silence)
  }
  const keep = (hold: Hold): void => {
    release()
    keepUntilClosed(forwarder.runtime, hold, socket)
  }
  try {
    return await calls.forward(name, exchange.response, async () => {
      if (!hasBody(request)) return await route(forwarder, name, exchange, { ...sent, redirect: false, onSwitch, keep })
      reply(exchange, 400, 'An upgrade must have no body.')
      return true
    })
  } catch (error) {
    release()
    throw error
  }
}

function ignore(): void {}

function socketOf({ request, socket, head }: Upgrade): ServerSocket {
  const own: ServerSocket | undefined = request?.socket
  const isUpgrade = request?.httpVersionMajor === 1 && request.headers.upgrade !== undefined
  // Node 26 wraps the socket if the request's body has not arrived yet.
  const isWrapper = isUpgrade && socket instanceof Duplex && !(socket instanceof Socket) && hasBody(request)
  const isOwn = own === socket || isWrapper
  if (isUpgrade && own && isOwn && head instanceof Uint8Array && own._httpMessage?.req !== request) return own
  const message =
    "forwardUpgrade takes the request, socket and head of a node:http server's 'upgrade' event; give a request that has a response to forward"
  throw coordinationError('CONFIG', message, { option: 'request' })
}

/** Does for a response what the server would. After `release` the socket is as the server gave it. */
function exchangeOn(request: IncomingMessage, socket: Socket): { exchange: HttpExchange; release(): void } {
  const response = new ServerResponse(request)
  const drained = (): unknown => response.emit('drain')
  const destroy = (): unknown => socket.destroy()
  const finished = (): unknown => socket.end(destroy)
  response.shouldKeepAlive = false
  response.assignSocket(socket)
  response.once('finish', finished)
  socket.on('drain', drained).once('end', destroy)
  const release = (): void => {
    response.off('finish', finished)
    socket.off('drain', drained).off('end', destroy)
    if (response.socket !== null) response.detachSocket(socket)
  }
  return { exchange: { request, response }, release }
}

/** Sends the owner's 101 to the caller. False if the caller has gone or got 502. */
function passSwitch(upstreamResponse: IncomingMessage, exchange: HttpExchange): boolean {
  if (isOver(exchange)) return false
  const { response } = exchange
  try {
    response.sendDate = false
    response.setHeader('Upgrade', upstreamResponse.headers.upgrade ?? '').setHeader('Connection', 'Upgrade')
    writeResponseHead(upstreamResponse, exchange)
    response.end()
    return true
  } catch {
    replyBroken(exchange)
    return false
  }
}

function keepUntilClosed(runtime: Runtime, hold: Hold, socket: Socket): void {
  let timer: Timer | undefined
  // A hold without remaining time has ended with its term. Even then the app's own listeners run before the timer.
  const closeSoon = (): void => {
    timer = runtime.setTimer(hold.remainingMs() > 0 ? farewellMs : 0, () => socket.destroy())
  }
  const unlink = hold.signal.aborted ? void closeSoon() : whenAborted(hold.signal, closeSoon)
  socket.once('close', () => {
    unlink?.()
    timer?.cancel()
    void hold.close()
  })
}
