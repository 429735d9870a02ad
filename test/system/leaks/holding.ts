/** Measures the resources of a process after a forced collection, and the bytes that it has read from its sockets. */
import { subscribe } from 'node:diagnostics_channel'
import { type EventEmitter, getEventListeners } from 'node:events'
import type { Socket } from 'node:net'
import { nextLoopIteration } from '../../../src/base/runtime.js'

export interface Holding {
  readonly sockets: number
  readonly timers: number
  /** On the shared signal, on the process, and on the socket that has most. */
  readonly listeners: number
  /** With buffers. */
  readonly heap: number
}

/** Compiled code and its statistics lie on the heap too. So each function is compiled once, at its first call. */
const compilingOnce = [
  '--no-opt',
  '--no-maglev',
  '--always-sparkplug',
  '--no-lazy-feedback-allocation',
  '--no-flush-bytecode',
]

/** Options of `node` for a process whose heap is judged. */
export const gaugedNode: readonly string[] = ['--expose-gc', '--single-threaded', ...compilingOnce]

/** Sees only the sockets that are opened after it was made. */
export class ProcessGauge {
  readonly #sockets = new Set<Socket>()
  readonly #signal: AbortSignal
  readonly #clock: { readonly pendingTimers: number } | undefined
  #readByClosed = 0

  /** `signal` is the one that all calls share. With a `clock`, its timers count in place of Node's. */
  constructor(signal: AbortSignal, clock?: { readonly pendingTimers: number }) {
    this.#signal = signal
    this.#clock = clock
    subscribe('net.client.socket', (message) => {
      const { socket } = message as { socket: Socket }
      this.#sockets.add(socket)
      socket.once('close', () => {
        this.#sockets.delete(socket)
        this.#readByClosed += socket.bytesRead
      })
    })
  }

  get bytesRead(): number {
    return [...this.#sockets].reduce((sum, { bytesRead }) => sum + bytesRead, this.#readByClosed)
  }

  async holding(): Promise<Holding> {
    // Closed sockets and freed buffers each take a tick to go.
    for (let turn = 0; turn < 3; turn++) {
      await nextLoopIteration()
      globalThis.gc?.()
    }
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return {
      sockets: this.#sockets.size,
      timers:
        this.#clock?.pendingTimers ?? process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length,
      listeners:
        getEventListeners(this.#signal, 'abort').length +
        listenersOf(process) +
        Math.max(0, ...[...this.#sockets].map(listenersOf)),
      heap: heapUsed + arrayBuffers,
    }
  }
}

function listenersOf(emitter: EventEmitter): number {
  return emitter.eventNames().reduce((sum: number, event) => sum + emitter.listenerCount(event), 0)
}
