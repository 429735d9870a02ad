/** The seam between calls and sockets. Tests and the simulation put a network in memory in the place of HTTP. */
import type { Hop } from '../../fleet/routing/router.js'

export interface WireRequest {
  readonly path: string
  readonly signature: string
  readonly body: Uint8Array
}

/** With a `refusal`, nothing has run, and the body is text. */
export interface WireResponse {
  readonly status: number
  readonly signature?: string | undefined
  readonly refusal?: string | undefined
  readonly body: Uint8Array
}

/** The network keeps these fields up to date for the attempt that is in flight. */
export interface Flight {
  /** Set once a part of the request may have left this process. */
  isSent: boolean
  /** Frees the connection. It is called when nobody waits for the response any more. */
  cancel: (() => void) | undefined
}

/** The member's end of one request. */
export interface Connection {
  /** The responder sets it. The network calls it if the caller goes away. */
  cancel: (() => void) | undefined
  /** Sends the next bytes of a response with the status 200. */
  write(bytes: Uint8Array): void
  /** How many written bytes wait for the caller to take them. */
  unsentBytes?(): number
}

/** Resolves with the rest of the response. Never rejects. */
export type Responder = (request: WireRequest, connection: Connection) => Promise<WireResponse>

export interface Network {
  /** Tells apart the hosts that do not share a loopback interface. */
  readonly host: string
  /** Listens until the client closes, and resolves with the address. @throws `CONFIG` */
  listen(address: string, respond: Responder): Promise<string>
  /**
   * `take` gets the start of a body with the status 200 as it arrives, and the result has only the rest. Rejects if the
   * connection fails, or `silence` aborts.
   */
  send(
    hop: Pick<Hop, 'url' | 'silence'>,
    request: WireRequest,
    flight: Flight,
    take?: (bytes: Uint8Array) => void,
  ): Promise<WireResponse>
}

export function refused(status: number, refusal: string, text: string): WireResponse {
  return { status, refusal, body: Buffer.from(`${text}\n`) }
}
