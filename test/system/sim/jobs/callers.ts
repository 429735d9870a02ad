/** The programs of a story of jobs: a process that an outside scheduler starts for one run, and a member that calls `schedule`. */
import { sleep } from '../../../../src/base/runtime.js'
import { type DueRun, isCoordinationError, type Leadership } from '../../../../src/index.js'
import { codeOf } from '../../../support/code-of.js'
import type { MemberLife } from '../member-life.js'
import { Chores, called } from './chores.js'
import type { Visit } from './history.js'
import { cron, periodMs, role, type Stage } from './plan.js'

const jobFailure = new Error('the job has failed')
const impatience = new Error('the caller waits no longer')
/** The errors that mean a wrong call or a wrong cluster. No fault of the simulation explains them. */
const unlawfulCodes: ReadonlySet<string> = new Set(['CONFIG', 'TOPIC', 'UNAUTHORIZED', 'UNSUPPORTED', 'FORMAT'])

/** Acquires the role once, works, and ends its process in one of the ways in which programs do. */
export async function visit(stage: Stage, life: MemberLife, how: Pick<Visit, 'isAlone' | 'isHindered'>): Promise<void> {
  const { world, history, plan } = stage
  const { client, process } = life
  const noted: Visit = { life: process.name, from: world.clock.wallNow(), ...how }
  history.visits.push(noted)
  const tell = (result: string): void => {
    noted.acquired ??= { result, at: world.clock.wallNow() }
    world.counts.note(`visit: ${result}`)
    world.tell(`${process.name} gets ${result}`)
  }
  try {
    const startedAt = process.monotonicNow()
    const waits = !how.isAlone && process.random() < 0.2
    const leadership = await (waits
      ? called(stage, life, 'client.acquire', client.acquire(role, { signal: timeout(life) }))
      : called(stage, life, 'client.tryAcquire', client.tryAcquire(role)))
    tell(leadership === undefined ? 'undefined' : 'led')
    if (leadership !== undefined) {
      life.trackTenure(leadership)
      const chores = new Chores(stage, life, leadership)
      if (plan.kind === 'cron') {
        const options = { interrupted: plan.interrupted, waitedMs: waits ? process.monotonicNow() - startedAt : 0 }
        const running = client.runOncePer(
          leadership,
          periodMs,
          (_, run) => job(stage, life, leadership, run, chores),
          options,
        )
        noted.hasRun = await called(stage, life, 'client.runOncePer', running)
        world.counts.note(`runOncePer: ${noted.hasRun}`)
      } else await chores.doSome()
      if (process.random() < 0.3) await called(stage, life, 'leadership.resign', leadership.resign())
    }
  } catch (error) {
    tell(error === jobFailure || error === impatience ? 'its own error' : codeOf(error))
    expectLawful(stage, life, error)
  }
  await exit(stage, life)
}

/** Calls `schedule` until the life ends. */
export async function keepSchedule(stage: Stage, life: MemberLife): Promise<void> {
  const { interrupted, missed } = stage.plan
  const choresOf = new Map<Leadership, Chores>()
  const work = (leadership: Leadership, run: DueRun): Promise<void> => {
    if (!choresOf.has(leadership)) life.trackTenure(leadership)
    const chores = choresOf.get(leadership) ?? new Chores(stage, life, leadership)
    choresOf.set(leadership, chores)
    return job(stage, life, leadership, run, chores)
  }
  try {
    const scheduled = life.client.schedule(role, cron, work, { interrupted, missed, signal: life.signal })
    await called(stage, life, 'client.schedule', scheduled)
  } catch (error) {
    if (codeOf(error) !== 'SUPERSEDED')
      stage.world.history.violations.push(`schedule of ${life.process.name} rejected: ${error}`)
  }
}

async function job(stage: Stage, life: MemberLife, leadership: Leadership, run: DueRun, chores: Chores): Promise<void> {
  const { world, history, plan } = stage
  const { process } = life
  history.jobCalls.push({ ...run, life: process.name, term: leadership.term, at: world.clock.wallNow() })
  world.counts.note(run.attempt === 1 ? `job: begun by ${plan.kind}` : `job: begun again by ${plan.kind}`)
  world.tell(`${process.name} runs the job of ${run.dueAt}, attempt ${run.attempt}`)
  // No run may outlast the next due time while the checker expects each due time to run.
  if (stage.isCalm && plan.kind === 'schedule') return
  if (stage.closesInJob === life) {
    await life.close()
    leadership.signal.throwIfAborted()
  }
  await chores.doSome().catch((error: unknown) => {
    expectLawful(stage, life, error)
    throw error
  })
  const dice = process.random()
  if (dice < 0.1) throw jobFailure
  if (stage.isCalm) return
  if (dice > 0.9 && plan.kind === 'schedule') {
    world.kill(life)
    world.bear(life.memberId)
    // A killed process has no timers, so the job goes no further.
    await sleep(process, 1)
  }
  if (dice < 0.25) await sleep(process, process.random() * 7_000, leadership.signal)
}

function timeout({ process }: MemberLife): AbortSignal {
  const controller = new AbortController()
  process.setTimer(process.random() * 6_000, () => controller.abort(impatience))
  return controller.signal
}

async function exit({ world }: Stage, life: MemberLife): Promise<void> {
  const { process, client } = life
  const dice = process.random()
  if (dice < 0.6) {
    await life.call('close', client.close())
    world.counts.note('exit: after close')
  } else if (dice < 0.85) {
    void client.close()
    await sleep(process, process.random() ** 3 * 300)
    world.counts.note('exit: during close')
  } else world.counts.note('exit: without close')
  world.tell(`${process.name} exits`)
  process.kill()
}

function expectLawful({ world }: Stage, life: MemberLife, error: unknown): void {
  if (error === jobFailure || error === impatience || error === life.signal.reason) return
  if (isCoordinationError(error) && !unlawfulCodes.has(error.code)) return
  world.history.violations.push(`a call of ${life.process.name} rejected: ${error}`)
}
