/** A replica of the service: it schedules a job that knows nothing of orders. */
import { sleep } from '../../../../src/base/runtime.js'
import { internalsOf } from '../../../../src/client/internals.js'
import { type DueRun, type Leadership, parseRole } from '../../../../src/index.js'
import { lastAttemptAt, repeatIdOf } from '../../../../src/jobs/orders.js'
import { codeOf } from '../../../support/code-of.js'
import { role } from '../jobs/plan.js'
import type { MemberLife } from '../member-life.js'
import { guardedTopic as topic } from '../names.js'
import { crash, deploy, reportWrites } from './mishaps.js'
import type { JobCall, Stage } from './plan.js'

/** More than the crashes after which a run is given up, with those of the standbys that are older than the run. */
const cursedAttempts = 9

export async function serve(stage: Stage, life: MemberLife): Promise<void> {
  const { world, plan, jobCalls } = stage
  const { periodMs, interrupted, missed, onError, maxAttempts } = plan
  reportWrites(stage, life)
  const scheduledAt = world.clock.wallNow()
  const known = new Set<Leadership>()
  const job = async (leadership: Leadership, { dueAt, attempt }: DueRun): Promise<void> => {
    if (!known.has(leadership)) life.trackTenure(leadership)
    known.add(leadership)
    const call: JobCall = { dueAt, attempt, term: leadership.term, at: world.clock.wallNow(), scheduledAt }
    jobCalls.push(call)
    world.tell(`${life.process.name} begins attempt ${attempt} of ${dueAt}`)
    stage.onLeaderStep?.("the job's beginning", life)
    await work(stage, life, leadership, call).finally(() => {
      call.endedAt = world.clock.wallNow()
      world.tell(`attempt ${attempt} of ${dueAt} has ${call.end}`)
      stage.onLeaderStep?.("the job's end", life)
    })
  }
  const options = { interrupted, missed, onError, maxAttempts, signal: life.signal }
  await life.client.schedule(role, `*/${periodMs / 1_000} * * * * *`, job, options).catch((error: unknown) => {
    if (codeOf(error) !== 'SUPERSEDED') world.history.violations.push(`schedule rejected: ${error}`)
  })
}

async function work(stage: Stage, life: MemberLife, leadership: Leadership, call: JobCall): Promise<void> {
  const { world, plan, jobCalls } = stage
  const { process } = life
  if (plan.curse !== undefined && call.dueAt === jobCalls[plan.cursedCall]?.dueAt && call.attempt <= cursedAttempts) {
    if (plan.curse === 'crashes') {
      call.end = 'crashed'
      crash(world, life)
    } else {
      world.clock.setTimer(100, () => deploy(world, life))
      call.isDeployed = true
    }
    // The process ends before this.
    await sleep(process, 600_000)
  }
  if (!stage.isCalm) {
    if (process.random() < 0.4) await write(life, leadership, call)
    const signal = process.random() < 0.7 ? leadership.signal : undefined
    await sleep(process, process.random() ** 4 * 6_000, signal).catch((error: unknown) => {
      call.end = 'stopped'
      throw error
    })
    if (process.random() < (plan.onError === 'retry' ? 0.5 : 0.25)) {
      call.end = 'thrown'
      const row = lastAttemptAt(internalsOf(life.client).services.notes.rowsOf(parseRole(role)), call.dueAt)
      if (row !== undefined) stage.offered = { call: 'trigger', id: repeatIdOf(row), due: call.dueAt }
      throw new Error('the job has failed')
    }
  }
  call.end = 'finished'
}

async function write(life: MemberLife, leadership: Leadership, call: JobCall): Promise<void> {
  let sent: Promise<unknown> | undefined
  await life.attempt(leadership, 1, (value) => {
    sent = leadership.send({ topic, messages: [{ partition: 0, value }] })
    return sent
  })
  await sent?.catch((error: unknown) => {
    call.end = 'met an error of Kafka'
    throw error
  })
}
