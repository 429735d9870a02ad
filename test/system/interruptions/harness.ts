/** Interrupts the operation of a row at each of its requests, and lets a successor repeat it. */
import { expect, it } from 'vitest'
import type { ServedName, ServedOutcome, ServedRequest } from '../../../src/testing/memory/served.js'
import { isLongForm } from '../../support/form.js'
import { type ClusterSetup, clock, freshCluster, withOrders } from '../../support/memory.js'
import type { Row, Start } from './row.js'
import { type Launch, launcherOf, markersMs, type Sender, TrialProcess } from './trial-process.js'

const kinds = ['dies before', 'dies after', 'loses the response to'] as const
const firstId = 'first'
const successorIds = ['second', firstId]
/** A process that has lost a response may fail, but it must not hang. */
const firstEndsWithinMs = 600_000

interface Cut {
  readonly kind: (typeof kinds)[number]
  /** The number of the request, from 1. */
  readonly at: number
  /** The API of that request, once it was cut. */
  api?: string
}

class CutProcess extends TrialProcess {
  readonly #cut: Cut
  #requests = 0

  constructor(launch: Launch, cut: Cut) {
    super(launch)
    this.#cut = cut
  }

  protected override async serve<A extends ServedName>(
    nodeId: number,
    request: ServedRequest<A>,
    from: Sender,
  ): Promise<ServedOutcome<A>> {
    const cut = this.#cut
    if (this.isPreparing || ++this.#requests !== cut.at) return await super.serve(nodeId, request, from)
    cut.api = request.api
    if (cut.kind !== 'loses the response to') this.kill()
    if (cut.kind !== 'dies before') await super.serve(nodeId, request, from)
    return { kind: 'silence' }
  }
}

/** Runs one trial, and returns how long the successor took. */
async function runTrial(row: Row, setup: ClusterSetup, cut: Cut, successorId: string): Promise<number> {
  freshCluster({ ...(row.cluster ?? withOrders), ...setup })
  const launch = launcherOf(row)
  const start: Start = (memberId, options) => new TrialProcess(launch(memberId, options))
  const trial = row.trial()
  if (trial.setUp !== undefined) await clock.settle(trial.setUp(start))

  const first = new CutProcess({ ...launch(firstId), isFirst: true }, cut)
  let isSettled = false
  const attempt = trial.operation(first).finally(() => {
    isSettled = true
  })
  attempt.catch(() => {})
  await clock.advanceUntil(() => isSettled || first.process.isDead, firstEndsWithinMs)
  // Without a cut, nothing excuses a failure.
  if (isSettled && cut.api === undefined) await attempt
  await first.end()

  const successor = new TrialProcess(launch(successorId))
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
 * A third of the trials, except in the long form. The successors alternate, and a death before a request leaves much the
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
