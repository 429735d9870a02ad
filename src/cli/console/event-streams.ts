/**
 * Sends server-sent events to open pages: first all roles, then each change.
 *
 * For each page it keeps the set of roles that changed and no queue of events. So a slow page gets the newest status of
 * each role, and costs no more memory than a fast one. A page that reads nothing for a minute is disconnected.
 */
import type { ServerResponse } from 'node:http'
import type { Runtime, Timer } from '../../base/runtime.js'

export interface EventSource {
  /** The data of a stream's first event. */
  readonly beginning?: object
  roles(): Iterable<string>
  role(role: string): object
  cluster(): object
}

interface Stream {
  readonly response: ServerResponse
  /** The roles that changed since they were sent. */
  readonly roles: Set<string>
  clusterIsNew: boolean
  /** Whether some of the roles that were there when the page connected are still to be sent. */
  isBeginning: boolean
  /** Monotonic ms since when the browser has not read what was sent; undefined while it reads. */
  blockedSince: number | undefined
}

const maxStreams = 50
const rolesAtOnce = 250
/** Changes are gathered for this long and sent as one event. */
const gatherMs = 100
const heartbeatMs = 10_000
const longestBlockMs = 60_000
const reconnectMs = 2_000

export class EventStreams {
  readonly #source: EventSource
  readonly #runtime: Runtime
  readonly #streams = new Set<Stream>()
  #gathering: Timer | undefined
  #heartbeat: Timer | undefined

  constructor(source: EventSource, runtime: Runtime) {
    this.#source = source
    this.#runtime = runtime
  }

  get isFull(): boolean {
    return this.#streams.size >= maxStreams
  }

  /** Sends events on `response`, whose head must be written, until the browser closes it. Then calls `closed`. */
  open(response: ServerResponse, closed: () => void): void {
    const stream: Stream = {
      response,
      roles: new Set(this.#source.roles()),
      clusterIsNew: true,
      isBeginning: true,
      blockedSince: undefined,
    }
    this.#streams.add(stream)
    response.on('drain', () => {
      stream.blockedSince = undefined
      this.#sendNews(stream)
    })
    response.on('close', () => {
      this.#streams.delete(stream)
      if (this.#streams.size === 0) this.#stopTimers()
      closed()
    })
    // After an error Node also emits `close`, which cleans up.
    response.on('error', () => undefined)
    response.write(`retry: ${reconnectMs}\n\n`)
    this.#write(stream, 'begin', this.#source.beginning ?? {})
    this.#sendNews(stream)
    this.#heartbeat ??= this.#runtime.setTimer(heartbeatMs, () => this.#sendHeartbeats())
  }

  changed(role: string): void {
    for (const stream of this.#streams) stream.roles.add(role)
    this.#gather()
  }

  clusterChanged(): void {
    for (const stream of this.#streams) stream.clusterIsNew = true
    this.#gather()
  }

  /** Sends `end` on every stream and closes them, so that pages show at once that the console has ended. */
  close(): void {
    this.#stopTimers()
    for (const stream of this.#streams) {
      this.#write(stream, 'end', {})
      stream.response.end()
    }
  }

  #gather(): void {
    if (this.#streams.size === 0) return
    this.#gathering ??= this.#runtime.setTimer(gatherMs, () => {
      this.#gathering = undefined
      for (const stream of this.#streams) this.#sendNews(stream)
    })
  }

  #sendNews(stream: Stream): void {
    while (stream.blockedSince === undefined && stream.roles.size > 0) {
      const some = [...stream.roles].slice(0, rolesAtOnce)
      for (const role of some) stream.roles.delete(role)
      this.#write(stream, 'roles', { roles: some.map((role) => this.#source.role(role)) })
    }
    // The roles come first, so that a page that shows "Live" shows every role.
    if (stream.blockedSince === undefined && stream.clusterIsNew) {
      stream.clusterIsNew = false
      this.#write(stream, 'cluster', this.#source.cluster())
    }
    if (stream.isBeginning && stream.roles.size === 0) {
      stream.isBeginning = false
      this.#write(stream, 'complete', {})
    }
  }

  #write(stream: Stream, event: string, data: object): void {
    const { response } = stream
    if (response.writableEnded || response.destroyed) return
    const isTaken = response.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)
    if (!isTaken) stream.blockedSince ??= this.#runtime.monotonicNow()
  }

  #sendHeartbeats(): void {
    const now = this.#runtime.monotonicNow()
    this.#heartbeat = this.#runtime.setTimer(heartbeatMs, () => this.#sendHeartbeats())
    for (const stream of this.#streams) {
      if (stream.blockedSince === undefined) this.#write(stream, 'heartbeat', {})
      else if (now - stream.blockedSince > longestBlockMs) stream.response.destroy()
    }
  }

  #stopTimers(): void {
    this.#gathering?.cancel()
    this.#gathering = undefined
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
  }
}
