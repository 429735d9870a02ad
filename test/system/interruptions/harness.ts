/** Interrupts the operation of a row at each of its requests, and lets a successor repeat it. */
import { expect, it } from 'vitest'
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import { MemoryLink } from '../../../src/testing/memory/connection.js'
import type { ServingCluster } from '../../../src/testing/memory/served.js'
import { isLongForm } from '../../support/form.js'
import { silentLogger } from '../../support/logger.js'
import { type ClusterSetup, clock, cluster, freshCluster, newClient, withOrders } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import type { Actor, Row, Start } from './row.js'

const kinds = ['dies before', 'dies after', 'loses the response to'] as const
const firstId = 'first'
const successorIds = ['second', firstId]
/** A process that has lost a response may fail, but it must not hang. */
const firstEndsWithinMs = 600_000
/** Readers see a commit only when its markers have arrived. */
const markersMs = 50

interface Cut {
  readonly kind: (typeof kinds)[number]
  /** The number of the request, from 1. */
  readonly at: number
  /** The API of that request, once it was cut. */
  api?: string
}

class TrialProcess implements Actor {
  readonly memberId: string
  readonly link: MemoryLink
  readonly process: SimulatedProcess
  readonly #options: Partial<ClientOptions>
  readonly #cut: Cut | undefined
  #client: CoordinationClient | undefined
  #requests = 0
  #preparations = 0

  constructor(memberId: string, seed: number, options: Partial<ClientOptions>, cut: Cut | undefined) {
    this.memberId = memberId
    this.#options = options
    this.#cut = cut
    this.process = new SimulatedProcess(memberId, clock, { seed, wallOffsetMs: 0 })
    this.link = new MemoryLink(this.#cutting(cluster))
    this.link.enter = (event) => this.process.enter(event)
  }

  get isFirst(): boolean {
    return this.#cut !== undefined
  }

  get client(): CoordinationClient {
    const { link: kafka, process: runtime, memberId } = this
    this.#client ??= newClient({ kafka, runtime, memberId, logger: silentLogger, ...this.#options })
    return this.#client
  }

  async uncut<T>(work: () => Promise<T>): Promise<T> {
    this.#preparations += 1
    try {
      return await work()
    } finally {
      this.#preparations -= 1
    }
  }

  kill(): void {
    this.process.kill()
    this.link.cut()
  }

  /** Closes the client, without a cut, and ends the process. */
  async end(): Promise<void> {
    if (!this.process.isDead) await clock.settle(this.uncut(async () => await this.#client?.close()))
    this.kill()
  }

  #cutting(real: ServingCluster): ServingCluster {
    return {
      nodes: real.nodes,
      accepts: (nodeId) => real.accepts(nodeId),
      onBrokers: (listener) => real.onBrokers(listener),
      serve: async (nodeId, request, from) => {
        if (this.process.isDead) return { kind: 'silence' }
        if (this.#preparations > 0) return await real.serve(nodeId, request, from)
        this.#requests += 1
        const cut = this.#cut
        if (cut?.at !== this.#requests) return await real.serve(nodeId, request, from)
        cut.api = request.api
        if (cut.kind !== 'loses the response to') this.kill()
        if (cut.kind !== 'dies before') await real.serve(nodeId, request, from)
        return { kind: 'silence' }
      },
    }
  }
}

/** Runs one trial, and returns how long the successor took. */
async function runTrial(row: Row, setup: ClusterSetup, cut: Cut, successorId: string): Promise<number> {
  freshCluster({ ...(row.cluster ?? withOrders), ...setup })
  let seed = 0
  const launch = (memberId: string, options?: Partial<ClientOptions>, itsCut?: Cut): TrialProcess =>
    new TrialProcess(memberId, ++seed, { ...row.options, ...options }, itsCut)
  const start: Start = (memberId, options) => launch(memberId, options)
  const trial = row.trial()
  if (trial.setUp !== undefined) await clock.settle(trial.setUp(start))

  const first = launch(firstId, {}, cut)
  let isSettled = false
  const attempt = trial.operation(first).finally(() => {
    isSettled = true
  })
  attempt.catch(() => {})
  await clock.advanceUntil(() => isSettled || first.process.isDead, firstEndsWithinMs)
  // Without a cut, nothing excuses a failure.
  if (isSettled && cut.api === undefined) await attempt
  await first.end()

  const successor = launch(successorId)
  const startedAt = clock.monotonicNow()
  await clock.settle(trial.operation(successor), { withinMs: row.withinMs })
  const tookMs = clock.monotonicNow() - startedAt
  await successor.end()
  await clock.advance(markersMs)
  await clock.settle(Promise.resolve(trial.judge(start)))
  return tookMs
}

type Variant = readonly [kind: Cut['kind'], successorId: string]

/** Every kind of cut with every successor. */
const allVariants = (): readonly Variant[] => kinds.flatMap((kind) => successorIds.map((id) => [kind, id] as const))

/**
 * A third of the trials, except in the long form. The successors take turns, and a death before a request leaves much the
 * same in Kafka as one after the request before.
 */
export function fewVariants(at: number): readonly Variant[] {
  if (isLongForm) return allVariants()
  return kinds.slice(1).map((kind, index) => [kind, successorIds[(at + index) % 2] ?? firstId])
}

type VariantsAt = (at: number) => readonly Variant[]

/** Cuts request 1, 2, and so on, until the operation ends before the request to cut. */
async function cutEverywhere(
  row: Row,
  setup: ClusterSetup,
  variantsAt: VariantsAt,
): Promise<{ cuts: number; longestMs: number }> {
  let cuts = 0
  let longestMs = 0
  for (let at = 1; ; at++) {
    const before = cuts
    for (const [kind, successorId] of variantsAt(at)) {
      const cut: Cut = { kind, at }
      try {
        longestMs = Math.max(longestMs, await runTrial(row, setup, cut, successorId))
      } catch (cause) {
        const what = cut.api === undefined ? 'is not cut' : `${kind} request ${at} (${cut.api})`
        throw new Error(`The first process ${what}, and '${successorId}' follows: ${String(cause)}`, { cause })
      }
      if (cut.api !== undefined) cuts += 1
    }
    if (cuts === before) return { cuts, longestMs }
  }
}

/** Declares one test for each row. `setup` overrides the rows' clusters. */
export function testRows(rows: readonly Row[], setup: ClusterSetup = {}, variantsAt: VariantsAt = allVariants): void {
  for (const row of rows) {
    it(`${row.name}, within ${row.withinMs} ms`, async ({ annotate }) => {
      const { cuts, longestMs } = await cutEverywhere(row, setup, variantsAt)
      await annotate(`${cuts} cuts; the slowest successor took ${Math.ceil(longestMs)} ms`)
      expect(cuts).toBeGreaterThan(0)
    })
  }
}
