/**
 * Limits the requests to one member that have no connection yet. Opening thousands at once blocks the event loop until
 * their timeouts have passed, and so do their retries. A request that waits for its response does not count.
 */
import { AsyncResource } from 'node:async_hooks'
import { inMicrotask } from '../../base/runtime.js'

const maxConnecting = 32

interface Queue {
  readonly connecting: Set<() => void>
  /** With the async context of each caller, in which instrumentation of HTTP finds its trace. */
  readonly waiting: Map<() => void, AsyncResource>
}

const queues = new Map<string, Queue>()

/** Calls `connect` at once if there is room, and otherwise queues the call. */
export function enterQueue(origin: string, connect: () => void): void {
  const queue: Queue = queues.get(origin) ?? { connecting: new Set(), waiting: new Map() }
  queues.set(origin, queue)
  if (queue.connecting.size >= maxConnecting) return void queue.waiting.set(connect, new AsyncResource('mandate'))
  queue.connecting.add(connect)
  connect()
}

/** Call it when the request has connected or failed. A second call does nothing. */
export function leaveQueue(origin: string, connect: () => void): void {
  const queue = queues.get(origin)
  if (queue === undefined || queue.waiting.delete(connect) || !queue.connecting.delete(connect)) return
  const [first] = queue.waiting
  if (first !== undefined) {
    const [next, caller] = first
    queue.waiting.delete(next)
    queue.connecting.add(next)
    // One signal may be ending all requests of the queue.
    inMicrotask(() => queue.connecting.has(next) && caller.runInAsyncScope(next))
  } else if (queue.connecting.size === 0) queues.delete(origin)
}
