/** The sole member of a fleet with many timers, in a process of its own. `backlog.ts` starts it and calls its commands. */
import { subscribe } from 'node:diagnostics_channel'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { diagnosticChannelName } from '../../../src/telemetry/diagnostics.js'
import { accountName, type DurableStage } from '../durable/accounts.js'
import { cpuUs } from '../durable/callers.js'
import { memoryInUse, obey } from '../remote.js'
import { bankOn, book, pendingOf, untilCounted, untilDrained } from './bank.js'

/** Both are for each second. */
export interface IdleCosts {
  readonly cpuMs: number
  readonly requests: number
}

export interface Drain {
  readonly ms: number
  /** The largest growth in bytes. It includes garbage. */
  readonly heap: number
  readonly buffers: number
  /** As `heap`, right after full collections. */
  readonly liveHeap: number
  readonly lostTerms: number
  readonly updates: number
  readonly slowestUpdateMs: number
}

const stage: DurableStage = JSON.parse(process.argv[2] ?? '')
const counts = { credits: 0, requests: 0, lostTerms: 0 }
const bank = await bankOn(stage, () => counts.credits++)

subscribe(diagnosticChannelName('lost'), () => counts.lostTerms++)
const { connection } = bank.internals.services
const request = connection.request.bind(connection)
connection.request = (node, channel, body, options) => {
  counts.requests += 1
  return request(node, channel, body, options)
}

function isFullCollection(entry: object): boolean {
  return (entry as { readonly detail: { readonly kind: number } }).detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR
}

const commands = {
  join: (): Promise<void> => bank.fleet.join(),
  close: (): Promise<void> => bank.client.close(),
  weigh: (): ReturnType<typeof memoryInUse> => memoryInUse(),

  async warmUp(messages: number): Promise<void> {
    await untilDrained(bank, () => counts.credits, messages)
    counts.credits = 0
  },

  /** Waits until so many timers are indexed, or the first have fallen due. */
  index: (timers: number): Promise<void> =>
    untilCounted(() => (counts.credits > 0 ? timers : (pendingOf(bank) ?? 0)), timers),

  async idleFor(ms: number): Promise<IdleCosts> {
    if (counts.requests === 0) throw new Error('The requests of the member are not counted')
    const before = { at: performance.now(), cpuUs: cpuUs(), requests: counts.requests }
    await delay(ms)
    const seconds = (performance.now() - before.at) / 1_000
    return {
      cpuMs: (cpuUs() - before.cpuUs) / 1_000 / seconds,
      requests: (counts.requests - before.requests) / seconds,
    }
  },

  /**
   * Waits until the timers, which are due at `dueAt`, are received. Meanwhile a caller adds `amount` to one of their
   * accounts after another. Null if the first timer was received before this call.
   */
  async drain(timers: number, dueAt: number, amount: number): Promise<Drain | null> {
    if (counts.credits > 0 || Date.now() >= dueAt) return null
    const before = process.memoryUsage()
    const seen = { heap: 0, liveHeap: 0, buffers: 0, updates: 0, slowestUpdateMs: 0 }
    const sampler = setInterval(() => {
      const { heapUsed, external } = process.memoryUsage()
      seen.heap = Math.max(seen.heap, heapUsed - before.heapUsed)
      seen.buffers = Math.max(seen.buffers, external - before.external)
    }, 50)
    const trackLiveHeap = (): void => {
      seen.liveHeap = Math.max(seen.liveHeap, process.memoryUsage().heapUsed - before.heapUsed)
    }
    const collections = new PerformanceObserver((list) => {
      if (list.getEntries().some(isFullCollection)) trackLiveHeap()
    })
    collections.observe({ entryTypes: ['gc'] })
    await delay(dueAt - Date.now())
    let ms: number | undefined
    const call = async (): Promise<void> => {
      // The time counts from the end of the pause, so a blocked event loop hides no wait.
      for (let callAt = performance.now(); ms === undefined; callAt = performance.now() + 10, await delay(10)) {
        await book(bank, accountName(Math.floor(Math.random() * timers)), { amount })
        seen.updates += 1
        seen.slowestUpdateMs = Math.max(seen.slowestUpdateMs, performance.now() - callAt)
      }
    }
    const calling = call()
    await untilDrained(bank, () => counts.credits, timers)
    ms = Date.now() - dueAt
    await calling
    clearInterval(sampler)
    collections.disconnect()
    // A short drain may have had no full collection.
    globalThis.gc?.()
    trackLiveHeap()
    return { ...seen, ms, lostTerms: counts.lostTerms }
  },
}

export type Commands = typeof commands

await obey(commands)
