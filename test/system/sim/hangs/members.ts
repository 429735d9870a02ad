/** The programs of a story of hangs: a member that calls `lead`, and one that calls `schedule`. */
import { whenAborted } from '../../../../src/base/linked-signal.js'
import { sleep } from '../../../../src/base/runtime.js'
import type { DueRun, Leadership } from '../../../../src/index.js'
import { codeOf } from '../../../support/code-of.js'
import { role } from '../jobs/plan.js'
import type { MemberLife } from '../member-life.js'
import { Conduct } from './conduct.js'
import { type Call, isTimeout } from './history.js'
import { cron, type Stage } from './plan.js'

const brokenMachine = new Error('the job cannot run on this machine')

/** Takes part in the election until the life ends. It calls `lead` again after a timeout or a return. */
export async function takePart(stage: Stage, life: MemberLife): Promise<void> {
  const { world, plan, history } = stage
  const { client, process, signal } = life
  const { onError, interrupted } = plan
  const progressTimeoutMs = plan.withoutOption.includes(life.memberId) ? undefined : plan.timeoutMs
  /** Only a term's newest run listens to its signal. */
  let unlisten = (): void => {}

  async function track(leadership: Leadership, due?: DueRun): Promise<void> {
    const { term } = leadership
    const isFirst = !history.calls.some((call) => call.term === term)
    if (isFirst) life.trackTenure(leadership)
    const run = due && { ...due, life: process.name, term, at: world.clock.wallNow() }
    const token = leadership.token.toString()
    const call: Call = { life, term, token, timeoutMs: progressTimeoutMs, run, at: process.monotonicNow(), acts: [] }
    history.calls.push(call)
    if (run !== undefined) world.tell(`${process.name} runs the job of ${run.dueAt}, attempt ${run.attempt}`)
    const conduct = new Conduct(stage, leadership, call)
    const onAbort = (): void => {
      const { reason } = leadership.signal
      call.abort = { at: process.monotonicNow(), reason }
      world.tell(`the signal of ${process.name} in term ${term} aborts: ${codeOf(reason)}`)
      // The term still lasts, because queued sends finish and a job's end is recorded.
      if (isTimeout(reason)) for (const ms of [0, 5]) process.setTimer(ms, () => void conduct.write())
    }
    if (!isFirst) unlisten()
    unlisten = whenAborted(leadership.signal, onAbort)
    if (leadership.signal.aborted) onAbort()
    try {
      await (run === undefined ? lead(conduct, leadership.signal) : job(conduct, call))
    } finally {
      call.settledAt = process.monotonicNow()
    }
  }

  async function lead(conduct: Conduct, ended: AbortSignal): Promise<void> {
    while (!ended.aborted) {
      if (stage.isCalm) await conduct.rest()
      else if (process.random() < 0.55) return await conduct.hang()
      else await conduct.work()
    }
  }

  async function job(conduct: Conduct, call: Call): Promise<void> {
    const dice = process.random()
    if (plan.broken.includes(life.memberId) && !stage.isCalm) {
      // A rare success starts the count of failures again.
      call.hasFailed = dice < 0.9
      if (call.hasFailed) throw brokenMachine
    } else if (stage.isCalm || dice < 0.3) await conduct.write()
    else if (dice < 0.5) await conduct.work()
    else await conduct.hang()
  }

  while (!signal.aborted) {
    const called =
      plan.kind === 'lead'
        ? client.lead(role, (leadership) => track(leadership).then(() => true), { signal, progressTimeoutMs, onError })
        : client.schedule(role, cron, track, { signal, progressTimeoutMs, interrupted })
    const error = await called.then(
      () => undefined,
      (thrown: unknown) => thrown,
    )
    history.endings.push({ life, at: process.monotonicNow(), error })
    world.tell(`${plan.kind} of ${process.name} ${error === undefined ? 'resolves' : `rejects: ${codeOf(error)}`}`)
    if (error !== undefined && !isTimeout(error)) return
    await sleep(process, 10 + process.random() * 200)
  }
}
