/** Callers judge `health`: when all calls of one have failed for a lease, a health on its path is bad and says why. */
import fc from 'fast-check'
import { afterEach, expect, test, vi } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { rounds } from '../../support/form.js'
import { clock } from '../../support/memory.js'
import { AnsweredWithError, type Caller, memberIds, type ProcessName, processNames, Service } from './service.js'
import { type Trouble, troubles } from './troubles.js'

afterEach(() => void vi.unstubAllGlobals())

interface Setting {
  readonly seed: number
  readonly leaseMs: number
  /** Between two calls of a caller. */
  readonly pauseMs: number
}

const settings = fc.record({
  seed: fc.integer({ min: 1, max: 1_000_000 }),
  leaseMs: fc.constantFrom(4_000, 7_000, 12_000),
  pauseMs: fc.integer({ min: 1_000, max: 2_500 }),
})

/** The failures of one caller since its last success. */
interface Failures {
  /** When the first one came at each step. Health counts a lease for each step, because other processes see the others. */
  readonly sinceByStep: Map<string, number>
  readonly restarts: number
  readonly path: Set<ProcessName>
}

class Judge {
  readonly service: Service
  /** Failures of a lease that no health told of. */
  readonly untold = new Set<string>()
  /** What health said of the others. */
  readonly told = new Set<string>()
  readonly failing = new Set<string>()
  #isOver = false
  #healedAt = Number.POSITIVE_INFINITY

  constructor({ seed, leaseMs }: Setting) {
    this.service = new Service(seed, leaseMs)
  }

  get problems(): readonly string[] {
    return processNames.flatMap((name) => this.service.problemsOf(name).map((problem) => `${name}: ${problem}`))
  }

  async begin({ pauseMs }: Setting): Promise<void> {
    for (const name of processNames) this.service.restart(name)
    await clock.advance(3_000)
    for (const caller of this.service.callers) void this.#keepCalling(caller, pauseMs)
  }

  async staysCalm(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 1_000) {
      await clock.advance(1_000)
      expect([...this.problems, ...this.failing]).toEqual([])
    }
  }

  /** The bound allows for a takeover, and for the 10 s or the lease in which health still reports the last failure. */
  async recovers(): Promise<void> {
    const { leaseMs } = this.service
    this.#healedAt = clock.monotonicNow()
    const isCalm = (): boolean => this.problems.length + this.failing.size === 0
    for (let ms = 0, calmMs = 0; calmMs < 3_000; ms += 1_000) {
      if (ms > 3 * leaseMs + 30_000) expect([...this.problems, ...this.failing]).toEqual([])
      await clock.advance(1_000)
      calmMs = isCalm() ? calmMs + 1_000 : 0
    }
    this.#isOver = true
  }

  async #keepCalling({ name, process, call }: Caller, pauseMs: number): Promise<void> {
    const { leaseMs } = this.service
    let run: Failures | undefined
    while (!this.#isOver) {
      const calledAt = clock.monotonicNow()
      try {
        await call()
        run = undefined
        this.failing.delete(name)
      } catch (error) {
        this.failing.add(name)
        // A new process knows nothing of earlier failures.
        const { restarts } = this.service
        if (run?.restarts !== restarts) run = { sinceByStep: new Map(), restarts, path: new Set([process]) }
        if (error instanceof AnsweredWithError) for (const member of memberIds) run.path.add(member)
        const step = error instanceof AnsweredWithError ? error.message : process
        const since = run.sinceByStep.get(step) ?? clock.monotonicNow()
        run.sinceByStep.set(step, since)
        // A call that was in flight when the trouble ended may time out after others have succeeded again.
        const spansHealing = calledAt < this.#healedAt && this.#healedAt < clock.monotonicNow()
        if (!spansHealing && clock.monotonicNow() - since >= leaseMs) {
          const problems = [...run.path]
            .flatMap((one) => this.service.problemsOf(one))
            .filter((problem) => problem !== '')
          if (problems.length === 0) this.untold.add(`${name} at ${Math.round(clock.monotonicNow())} ms: ${error}`)
          for (const problem of this.problems) this.told.add(problem)
        }
      }
      await sleep(clock, pauseMs)
    }
  }
}

async function run(setting: Setting, chosen: readonly Trouble[]): Promise<Judge> {
  const judge = new Judge(setting)
  const { leaseMs } = judge.service
  await judge.begin(setting)
  await judge.staysCalm(3_000)
  const ends: (() => void)[] = []
  for (const trouble of chosen) {
    ends.push(trouble.begin(judge.service))
    await clock.advance(setting.seed % leaseMs)
  }
  await clock.advance(2 * leaseMs + 32_000)
  for (const end of ends) end()
  await judge.recovers()
  expect([...judge.untold].slice(0, 3)).toEqual([])
  return judge
}

test.each(troubles.map((trouble, index) => ({ ...trouble, index })))(
  'health tells why, and recovers: $name',
  async (trouble) => {
    const runs = rounds(1, 10)
    for (const setting of fc
      .sample(settings, runs * troubles.length)
      .slice(runs * trouble.index)
      .slice(0, runs)) {
      const { told } = await run(setting, [trouble])
      expect([...told], JSON.stringify(setting)).toContainEqual(expect.stringMatching(trouble.says))
    }
  },
)

test('health tells of two troubles at a time, and recovers', async () => {
  const names = troubles.map(({ name }) => name)
  const named = (pair: readonly string[]) => pair.flatMap((one) => troubles.filter(({ name }) => name === one))
  const pairs = fc.shuffledSubarray(names, { minLength: 2, maxLength: 2 })
  await fc.assert(
    fc.asyncProperty(settings, pairs, async (setting, pair) => void (await run(setting, named(pair)))),
    { numRuns: rounds(6, 200), endOnFailure: true },
  )
})

test('health is never bad in a calm run', async () => {
  await fc.assert(
    fc.asyncProperty(settings, async (setting) => {
      const judge = new Judge(setting)
      await judge.begin(setting)
      await judge.staysCalm(4 * setting.leaseMs + 20_000)
    }),
    { numRuns: rounds(3, 30), endOnFailure: true },
  )
})
