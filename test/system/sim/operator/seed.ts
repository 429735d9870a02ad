/**
 * One seed of the world `operator`: replicas schedule a job, while operators trigger, pause and resume it under faults.
 * Then the world is whole, and each order must succeed.
 */
import { parseCron } from '../../../../src/jobs/cron.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { violationsOf } from '../checkers.js'
import { scheduleFaults } from '../faults.js'
import { clockSpreadMs, role } from '../jobs/plan.js'
import type { Verdict } from '../seed.js'
import { stepMs, World } from '../world.js'
import { jobLogOf } from './log.js'
import { mishapMs } from './mishaps.js'
import { Operators } from './operators.js'
import { orderViolationsOf } from './order-checkers.js'
import { faultMs, type Order, planOf, type Stage } from './plan.js'
import { serve } from './replica.js'
import { runViolationsOf, unfinishedRuns } from './run-checkers.js'

/** Covers the longest pauses after stalls. */
const restMs = 200_000

export async function runOperatorSeed(seed: number): Promise<Verdict> {
  // The first call reads the parser from disk, while virtual time would run on.
  await parseCron('@daily')
  const plan = planOf(seededRandom(seed ^ 0x510e527f))
  const world: World = new World(seed ^ 0x1b873593, {
    setting: { roles: [role], faultMs, members: 2, faults: plan.curse === 'deploys' ? 0 : seed % 5 },
    clockSpreadsMs: [0, clockSpreadMs],
    begin: (life) => void (life.roles.length > 0 && serve(stage, life)),
  })
  const stage: Stage = { world, plan, orders: [], jobCalls: [], isCalm: false }
  const operators = new Operators(stage)
  const { clock, random } = world
  world.tell(`${JSON.stringify(plan)} ${JSON.stringify(world.setting)} ${world.brokerClocks}`)
  await world.warmUp()
  for (const memberId of ['m1', 'm2']) world.bear(memberId)
  await until(world, 'the job has not begun', () => stage.jobCalls.length > 0)

  for (let at = random() * 2_000; at < faultMs; at += random() * (seed % 2 === 0 ? 5_000 : 9_000)) {
    clock.setTimer(at, () => void operators.giveAny())
  }
  const endings = scheduleFaults(world)
  await world.advance(faultMs + 50)
  stage.isCalm = true
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  await world.advance(mishapMs)
  world.tell('the world is whole again')
  await until(world, 'a call of an operator has not settled', () => operators.areDone)

  const lastDueAt = await runCalm(stage, operators)
  for (const life of world.lives) life.process.kill()
  const log = jobLogOf(stage)
  const violations = [
    ...orderViolationsOf(stage, log),
    ...runViolationsOf(stage, log, lastDueAt),
    ...violationsOf(world),
  ]
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts: world.counts, story: world.history.story }
}

/** Gives the last orders, which must succeed, and waits until the schedule has gone on. Returns the due time that shows it. */
async function runCalm(stage: Stage, operators: Operators): Promise<number> {
  const { world, plan, jobCalls } = stage
  const expectOutcome = async (order: Order, ...wanted: readonly string[]): Promise<void> => {
    let outcome = 'no result'
    void operators.give(order, restMs).then((got) => {
      outcome = got
    })
    await until(world, `a ${order.call} has not settled`, () => outcome !== 'no result')
    if (!wanted.includes(outcome)) world.history.violations.push(`after the faults, ${order.call} gave ${outcome}`)
  }
  if (world.random() < 0.3) {
    await expectOutcome({ call: 'pause' }, 'confirmed')
    await expectOutcome({ call: 'trigger', id: 'in the calm', due: undefined }, 'begun')
  }
  await expectOutcome({ call: 'resume' }, 'confirmed')
  const resumedAt = world.clock.wallNow()
  const isAfterResume = ({ dueAt }: { readonly dueAt: number }): boolean =>
    dueAt > resumedAt && dueAt % plan.periodMs === 0
  await until(world, 'the schedule has not gone on', () => jobCalls.some(isAfterResume))
  for (let waitedMs = 0; waitedMs < restMs; waitedMs += 1_500) {
    await world.advance(1_500)
    if (unfinishedRuns(plan, jobLogOf(stage)).length === 0) break
  }
  return jobCalls.find(isAfterResume)?.dueAt ?? resumedAt
}

async function until(world: World, violation: string, isDone: () => boolean): Promise<void> {
  for (let waitedMs = 0; waitedMs < restMs && !isDone(); waitedMs += stepMs) await world.advance(stepMs)
  if (!isDone()) world.history.violations.push(`${violation} after ${restMs} ms`)
}
