/**
 * Carries the requests of one channel to a broker in memory, over a network that a test controls.
 *
 * It behaves like TCP: requests of one connection are served one at a time and in order, a request that was
 * sent before a reset may still arrive, and neither side notices a silent network.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import type { ApiName } from '../../kafka/requests/api-table.js'
import {
  type ChannelName,
  RequestFailure,
  type RequestFailureKind,
  type RequestOptions,
  type RequestTimes,
  resetCostsAnother,
} from '../../kafka/requests/connection.js'
import type { EndTiming } from '../../kafka/requests/response-times.js'
import { codecs } from '../../kafka/wire/protocol/codecs.js'
import type { ServedName, ServedOutcome, ServedRequest, ServedResponse, ServingCluster } from './served.js'

/** A request or a response on its way through the network. */
export interface Passage {
  readonly nodeId: number
  readonly channel: ChannelName
  readonly direction: 'toBroker' | 'toClient'
  readonly api: ServedName
  /** Delivers it. The connection restores the order of messages that are delivered out of order. */
  arrive(): void
  /** Breaks the connection in place of a delivery. */
  cut(): void
}

/**
 * The network between one client and the brokers. It calls `arrive` or `cut` of each passage at most once, now or
 * later.
 */
export interface Network {
  carry(passage: Passage): void
  /** Calls `connected` or `refused` at most once, now or later. */
  dial(nodeId: number, connected: () => void, refused: () => void): void
  /** Runs `event` in the client's process, later if that process is stopped. */
  enter(event: () => void): void
}

export interface MemoryConnectionOptions {
  readonly cluster: ServingCluster
  readonly network: Network
  readonly runtime: Runtime
}

interface MemoryExchange extends RequestTimes {
  readonly request: ServedRequest
  readonly resolve: (response: ServedResponse) => void
  readonly reject: (error: RequestFailure) => void
  written: boolean
  timer: Timer | undefined
}

/** The requests of one channel to one broker, in order, over one connection at a time. */
export class MemoryChannel {
  readonly nodeId: number
  readonly #name: ChannelName
  readonly #options: MemoryConnectionOptions
  readonly #waiting: MemoryExchange[] = []
  readonly #inFlight = new Set<MemoryExchange>()
  #wire: Wire | 'dialling' | undefined
  readonly #timeDial: () => EndTiming | undefined
  #dials = 0
  #endTiming: EndTiming | undefined

  constructor(
    nodeId: number,
    name: ChannelName,
    options: MemoryConnectionOptions,
    timeDial: () => EndTiming | undefined,
  ) {
    this.#timeDial = timeDial
    this.nodeId = nodeId
    this.#name = name
    this.#options = options
  }

  request(request: ServedRequest, { expiresAt, onlyIfIdle }: RequestOptions): Promise<ServedResponse> {
    const { runtime } = this.#options
    const label = `${request.api} to broker ${this.nodeId} (connection '${this.#name}')`
    const isIdle = this.#wire instanceof Wire && this.#inFlight.size === 0 && this.#waiting.length === 0
    if (onlyIfIdle === true && !isIdle) {
      return Promise.reject(
        failure('not-idle', `${label} was not sent: it is not connected, or a request is in flight`),
      )
    }
    const now = runtime.monotonicNow()
    if (expiresAt <= now) return Promise.reject(failure('timeout', `${label} was not sent: its deadline had passed`))
    return new Promise((resolve, reject) => {
      const exchange: MemoryExchange = {
        request,
        startedAt: now,
        deadline: expiresAt,
        resolve,
        reject,
        written: false,
        timer: runtime.setTimer(expiresAt - now, () => this.#expire(exchange, label)),
      }
      this.#waiting.push(exchange)
      this.#advance()
    })
  }

  reset(kind: RequestFailureKind, message: string): void {
    const failed = [...this.#inFlight, ...this.#waiting]
    this.#inFlight.clear()
    this.#waiting.length = 0
    if (this.#wire instanceof Wire) this.#wire.close()
    this.#wire = undefined
    this.#dials += 1
    this.#endTiming?.(false)
    for (const exchange of failed) fail(exchange, kind, message)
  }

  /** The connection broke. The client's process learns of it when it runs. */
  wireLost(): void {
    const wire = this.#wire
    if (!(wire instanceof Wire)) return
    wire.close()
    this.#options.network.enter(() => {
      if (this.#wire === wire) this.reset('closed', `the connection to broker ${this.nodeId} was lost`)
    })
  }

  #advance(): void {
    const wire = this.#wire
    if (wire === 'dialling') return
    if (wire === undefined) {
      this.#dial()
      return
    }
    while (this.#waiting.length > 0 && this.#wire === wire) {
      const exchange = this.#waiting.shift()
      if (exchange === undefined) return
      if (exchange.deadline <= this.#options.runtime.monotonicNow()) {
        fail(exchange, 'timeout', `${exchange.request.api} was not sent: its deadline had passed`)
        continue
      }
      exchange.written = true
      this.#inFlight.add(exchange)
      wire.send(exchange.request, (response) => {
        if (!this.#inFlight.delete(exchange)) return
        exchange.timer?.cancel()
        exchange.resolve(response)
      })
    }
  }

  #dial(): void {
    const { network } = this.#options
    this.#wire = 'dialling'
    this.#dials += 1
    const dial = this.#dials
    this.#endTiming = this.#timeDial()
    const settle = (step: () => void): void =>
      network.enter(() => {
        if (this.#wire === 'dialling' && this.#dials === dial) step()
      })
    // As with a socket, the outcome of a dial comes in a later tick than the dial.
    void Promise.resolve().then(() =>
      network.dial(
        this.nodeId,
        () =>
          settle(() => {
            this.#endTiming?.(true)
            this.#wire = new Wire(this.nodeId, this.#name, this.#options, () => this.wireLost())
            this.#advance()
          }),
        () => settle(() => this.reset('unreachable', `no connection to broker ${this.nodeId}`)),
      ),
    )
  }

  #expire(exchange: MemoryExchange, label: string): void {
    const waiting = this.#waiting.indexOf(exchange)
    if (waiting >= 0) this.#waiting.splice(waiting, 1)
    else if (!this.#inFlight.has(exchange)) return
    const outcome = exchange.written ? 'had no answer' : 'could not be sent'
    const message = `${label} ${outcome} before its deadline`
    if (resetCostsAnother(exchange, this.#inFlight, this.#options.runtime.monotonicNow())) {
      fail(exchange, 'timeout', message)
      return
    }
    this.#inFlight.delete(exchange)
    this.reset('closed', `the connection was reset: ${message}`)
    fail(exchange, 'timeout', message)
  }
}

/** One connection to one broker. A request that was sent before the connection closed may still reach the broker. */
class Wire {
  readonly #nodeId: number
  readonly #channel: ChannelName
  readonly #options: MemoryConnectionOptions
  readonly #onLost: () => void
  readonly #requests = new Ordered()
  readonly #responses = new Ordered()
  /** The broker serves one request of a connection at a time. */
  #served: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(nodeId: number, channel: ChannelName, options: MemoryConnectionOptions, onLost: () => void) {
    this.#nodeId = nodeId
    this.#channel = channel
    this.#options = options
    this.#onLost = onLost
  }

  close(): void {
    this.#isClosed = true
  }

  send(request: ServedRequest, onResponse: (response: ServedResponse) => void): void {
    this.#carry('toBroker', request.api, this.#requests, () => {
      this.#served = this.#served.then(() => this.#serve(request, onResponse))
    })
  }

  async #serve(request: ServedRequest, onResponse: (response: ServedResponse) => void): Promise<void> {
    const { cluster, network } = this.#options
    // A request in the same process carries no version, but the response depends on it.
    const version = codecs[request.api as ApiName].maxVersion
    const outcome: ServedOutcome = await cluster.serve(this.#nodeId, request, { version, clientId: null })
    if (outcome.kind === 'close') this.#break()
    if (outcome.kind !== 'response') return
    this.#carry('toClient', request.api, this.#responses, () =>
      network.enter(() => {
        if (!this.#isClosed) onResponse(outcome.response)
      }),
    )
  }

  #carry(direction: Passage['direction'], api: ServedName, order: Ordered, then: () => void): void {
    const arrive = order.next(then)
    const cut = (): void => this.#break()
    this.#options.network.carry({ nodeId: this.#nodeId, channel: this.#channel, direction, api, arrive, cut })
  }

  #break(): void {
    if (!this.#isClosed) this.#onLost()
  }
}

/** Runs steps in the order in which `next` was called for them, whichever becomes ready first. */
class Ordered {
  #tail: { isReady: boolean; readonly step: () => void }[] = []

  next(step: () => void): () => void {
    const entry = { isReady: false, step }
    this.#tail.push(entry)
    return () => {
      entry.isReady = true
      while (this.#tail[0]?.isReady === true) this.#tail.shift()?.step()
    }
  }
}

export function failure(kind: RequestFailureKind, message: string): RequestFailure {
  return new RequestFailure(kind, message, { written: false })
}

function fail(exchange: MemoryExchange, kind: RequestFailureKind, message: string): void {
  exchange.timer?.cancel()
  exchange.reject(new RequestFailure(kind, message, { written: exchange.written }))
}
