/**
 * Limits the request bodies in a member's heap. Thousands of requests can arrive in one iteration of the event loop,
 * and each body stays in the heap until its handler has responded. A request that waits here leaves its body unread.
 */
import { whenAborted } from '../../base/linked-signal.js'
import { takeFirst } from '../../base/maps.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import type { Stall } from '../../client/internals.js'
import { type HttpExchange, isOver, whenOver } from './exchange.js'
import { fromMemberField } from './trail.js'

/** A body up to this size never waits, because a waiting request takes about as much memory itself. */
const smallBodyBytes = 8 * 1024
/** A larger body counts as this, because its handler probably streams it. So does an unread body of unknown length. */
const largestBodyBytes = 1024 * 1024
/** Node reads this much from a socket at a time. The read that brings a request's headers can bring its body too. */
const socketReadBytes = 64 * 1024
/** A body's age is counted in checks, so that it does not grow while the event loop is blocked. */
const checkEveryMs = 250
/** A body older than this no longer counts, so that slow uploads and long polls cannot keep out all others. */
const oldAge = 5_000 / checkEveryMs
/** A body of `largestBodyBytes` that is still unread at this age is a stream, and does not count until it is read. */
const streamAge = 1_000 / checkEveryMs
const longestWaitMs = 30_000

interface Body {
  readonly exchange: HttpExchange
  bytes: number
  isRead: boolean
  age: number
}

interface Waiter {
  readonly expiresAt: number
  end(outcome: 'admitted' | 'expired'): void
}

export class BodyBudget {
  readonly #runtime: Runtime
  readonly #stall: Stall
  readonly #closing: AbortSignal
  readonly #counted = new Set<Body>()
  readonly #waiting = new Set<Waiter>()
  #readBytes = 0
  #unreadBytes = 0
  #nextCheck: Timer | undefined

  constructor(runtime: Runtime, stall: Stall, closing: AbortSignal) {
    this.#runtime = runtime
    this.#stall = stall
    this.#closing = closing
  }

  /** Counts the body. If it must wait for room first, returns a promise, which resolves with true if it has expired. */
  enter(exchange: HttpExchange): Promise<boolean> | undefined {
    const { readableEnded, headers } = exchange.request
    const bytes = Math.min(Number(headers['content-length']) || largestBodyBytes, largestBodyBytes)
    if (readableEnded || bytes <= smallBodyBytes || isOver(exchange) || this.#closing.aborted) return undefined
    if (this.#hasRoom || headers[fromMemberField] !== undefined) return void this.#count(exchange, bytes)
    return new Promise((resolve) => {
      const end = (outcome?: 'admitted' | 'expired'): void => {
        unlink()
        this.#waiting.delete(waiter)
        if (outcome === 'admitted' && !isOver(exchange)) this.#count(exchange, bytes)
        if (outcome === 'expired') this.#stall.recordExpiredBody()
        this.#checkLater()
        resolve(outcome === 'expired')
      }
      const leave = (): void => end()
      const waiter = { expiresAt: this.#runtime.monotonicNow() + longestWaitMs, end }
      const unlink = whenAborted(this.#closing, leave)
      this.#waiting.add(waiter)
      this.#checkLater()
      whenOver(exchange, leave)
    })
  }

  get #hasRoom(): boolean {
    return !this.#stall.isHeapFilledBy(this.#readBytes + this.#unreadBytes, this.#unreadBytes)
  }

  #count(exchange: HttpExchange, bytes: number): void {
    const { request, response } = exchange
    const { socket } = request
    const offset = Math.max(0, socket.bytesRead - request.readableLength - socketReadBytes)
    const body = { exchange, bytes: 0, isRead: false, age: 0 }
    this.#counted.add(body)
    this.#weigh(body, bytes)
    this.#checkLater()
    request.once('end', () => {
      const length = Number(request.headers['content-length']) || socket.bytesRead - offset || 0
      this.#weigh(body, Math.min(length, bytes), true)
      this.#admitWaiting()
    })
    whenOver(exchange, () => {
      // If the caller has left, the handler still holds what it has read.
      if (body.isRead && !response.writableEnded) return
      this.#forget(body)
      this.#admitWaiting()
    })
  }

  #weigh(body: Body, bytes: number, isRead = body.isRead): void {
    if (!this.#counted.has(body)) return
    if (body.isRead) this.#readBytes -= body.bytes
    else this.#unreadBytes -= body.bytes
    if (isRead) this.#readBytes += bytes
    else this.#unreadBytes += bytes
    body.bytes = bytes
    body.isRead = isRead
  }

  #forget(body: Body): void {
    this.#weigh(body, 0)
    this.#counted.delete(body)
  }

  #admitWaiting(): void {
    while (this.#waiting.size > 0 && this.#hasRoom) takeFirst(this.#waiting)?.end('admitted')
    this.#checkLater()
  }

  /** Ages the bodies, and admits or expires waiters. A garbage collection can make room without any event. */
  #check(): void {
    for (const body of this.#counted) {
      body.age += 1
      if (body.age > oldAge || body.exchange.response.writableEnded || this.#closing.aborted) this.#forget(body)
      else if (body.age > streamAge && !body.isRead && body.bytes === largestBodyBytes) this.#weigh(body, 0)
    }
    this.#admitWaiting()
    const now = this.#runtime.monotonicNow()
    for (const waiter of this.#waiting) {
      if (waiter.expiresAt > now) return
      waiter.end('expired')
    }
  }

  #checkLater(): void {
    if (this.#waiting.size + this.#counted.size === 0) {
      this.#nextCheck?.cancel()
      this.#nextCheck = undefined
      return
    }
    this.#nextCheck ??= this.#runtime.setTimer(checkEveryMs, () => {
      this.#nextCheck = undefined
      this.#check()
    })
  }
}
