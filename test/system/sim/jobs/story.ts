/**
 * A story of jobs: short-lived callers and schedulers under the faults of the world `roles`. Then the standing members go, and
 * callers come one at a time. Each of them must get the role, however the one before it ended.
 */
import { parseCron } from '../../../../src/jobs/cron.js'
import type { ApiName } from '../../../../src/kafka/requests/api-table.js'
import { code } from '../../../../src/testing/memory/codes.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { violationsOf } from '../checkers.js'
import { scheduleFaults } from '../faults.js'
import type { MemberLife } from '../member-life.js'
import type { Verdict } from '../seed.js'
import { stepMs, World } from '../world.js'
import { audit } from './audit.js'
import { keepSchedule, visit } from './callers.js'
import { jobViolationsOf } from './checkers.js'
import { JobHistory } from './history.js'
import { clockSpreadMs, cron, cronMs, inputPartitions, inputTopic, planOf, role, type Stage } from './plan.js'

const faultMs = 15_000
/** Whatever the story waits for after the faults comes within this time. */
const restMs = 30_000
/** After this time without a process, the role is free and the job is due, also by clocks that differ by 20 s. */
const vacancyMs = 30_000
const writingApis: ReadonlySet<ApiName> = new Set([
  'InitProducerId',
  'AddPartitionsToTxn',
  'AddOffsetsToTxn',
  'TxnOffsetCommit',
  'Produce',
  'EndTxn',
])

export async function runJobStory(seed: number): Promise<Verdict> {
  // The first call reads the parser from disk. Virtual time would run on meanwhile, by more on a slower machine.
  await parseCron(cron)
  const plan = planOf(seed, seededRandom(seed ^ 0x1f83d9ab))
  let begin = (life: MemberLife): void => beginInFaults(stage, life)
  const world: World = new World(seed ^ 0x3c6ef372, {
    setting: { roles: [role], faultMs },
    clockSpreadsMs: [0, clockSpreadMs],
    begin: (life) => begin(life),
  })
  const stage: Stage = { world, plan, history: new JobHistory(), isCalm: false }
  world.tell(`a story of jobs: ${JSON.stringify(plan)} ${JSON.stringify(world.setting)}`)
  world.tell(String(world.brokerClocks))
  world.cluster.createTopic(inputTopic, { partitions: inputPartitions })
  await world.warmUp()
  addInputs(stage, 12)

  await runFaults(stage)
  if (plan.kind === 'schedule') await runQuietSchedule(stage)
  await until(world, 'the callers have not ended', () => world.living.length === 0)

  begin = () => {}
  for (let round = 0; round < (plan.kind === 'cron' ? 2 : 1); round += 1) {
    if (round > 0 || world.random() < 0.5) await visitAlone(stage, true)
    await visitAlone(stage, false)
  }
  if (plan.kind === 'cron' && plan.interrupted === 'run' && world.random() < 0.5) await interruptAndRepeat(stage)
  const auditor = world.bear('auditor')
  void audit(stage, auditor)
    .catch((error: unknown) => world.history.violations.push(`a call of the auditor rejected: ${error}`))
    .finally(() => auditor.process.kill())
  await until(world, 'the auditor has not ended', () => auditor.process.isDead)

  const violations = [...jobViolationsOf(stage), ...violationsOf(world)]
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts: world.counts, story: world.history.story }
}

function isStanding({ memberId }: MemberLife): boolean {
  return memberId.startsWith('m')
}

function beginInFaults(stage: Stage, life: MemberLife): void {
  const { world, plan } = stage
  if (!isStanding(life)) {
    const isHindered = world.random() < 0.35
    if (isHindered) doom(world, life)
    void visit(stage, life, { isAlone: false, isHindered })
  } else if (plan.kind === 'schedule') void keepSchedule(stage, life)
  else life.begin()
}

/** Kills the process with one of its writing requests, most often with an early one. The request still reaches the broker. */
function doom(world: World, life: MemberLife): void {
  let left = 1 + Math.floor(world.random() ** 2 * 30)
  life.onRequest = (api) => {
    if (!writingApis.has(api)) return
    left -= 1
    if (left !== 0) return
    world.counts.note(`fault: killed at ${api}`)
    world.kill(life)
  }
}

function addInputs({ world, history }: Stage, count: number): void {
  for (let added = 0; added < count; added += 1) {
    const record = { key: null, value: Buffer.from(`input ${history.inputs}`), headers: [] }
    world.cluster.append(inputTopic, history.inputs % inputPartitions, {
      records: [{ ...record, timestamp: BigInt(Math.trunc(world.clock.wallNow())) }],
    })
    history.inputs += 1
  }
}

function bearCaller({ world, plan }: Stage): MemberLife {
  return world.bear(`cron${plan.reusesIds ? Math.floor(world.random() * 3) : world.lives.length}`)
}

async function runFaults(stage: Stage): Promise<void> {
  const { world, plan } = stage
  const { clock, random } = world
  const killStanding = (): void => {
    for (const life of world.living.filter(isStanding)) world.kill(life)
  }
  if (plan.kind === 'schedule') for (const memberId of ['m1', 'm2']) world.bear(memberId)
  else if (random() < 0.3) {
    world.bear('m1')
    clock.setTimer((random() * faultMs) / 2, killStanding)
  }
  // As with one crontab on several machines, callers often start together.
  for (let at = random() * 1_000; at < faultMs; at += random() * (plan.kind === 'cron' ? 4_000 : 12_000)) {
    clock.setTimer(at, () => bearCaller(stage))
    if (random() < 0.3) clock.setTimer(at + random() * 50, () => bearCaller(stage))
  }
  const endings = scheduleFaults(world)
  await world.advance(faultMs + 50)
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  if (plan.kind === 'cron') killStanding()
  stage.isCalm = true
  world.tell('the world is whole again')
}

/** Lets the schedulers run undisturbed for three due times, and then closes or kills them. */
async function runQuietSchedule({ world, history }: Stage): Promise<void> {
  await until(world, 'the callers have not ended', () => world.living.every(isStanding))
  // The first runs may still make up for the time of the faults.
  const before = history.jobCalls.length
  if (await until(world, 'the job does not run', () => history.jobCalls.length >= before + 3)) {
    const from = (history.jobCalls.at(-1)?.dueAt ?? 0) + cronMs
    history.quiet = { from, to: from + 2 * cronMs }
    await world.advance(history.quiet.to + cronMs - world.clock.wallNow())
  }
  for (const life of world.living) {
    if (world.random() < 0.3) world.kill(life)
    else void life.close().then(() => life.process.setTimer(0, () => life.process.kill()))
  }
}

/** One caller comes to a free role. A hindered one is killed or refused by the coordinator, and its clock may be wrong. */
async function visitAlone(stage: Stage, isHindered: boolean): Promise<void> {
  const { world } = stage
  await world.clock.advance(vacancyMs)
  addInputs(stage, 2)
  const life = bearCaller(stage)
  const api = world.random() < 0.5 ? 'AddPartitionsToTxn' : 'EndTxn'
  const refusal =
    isHindered && world.random() < 0.2
      ? world.cluster.rule(
          { api, times: Number.POSITIVE_INFINITY },
          { do: 'answer', errorCode: code.coordinatorLoadInProgress },
        )
      : undefined
  if (refusal !== undefined) world.counts.note('fault: a lone caller is refused')
  else if (isHindered) doom(world, life)
  if (isHindered && world.random() < 0.25) {
    life.process.stepWall(3_600_000)
    world.counts.note('fault: a lone caller is an hour ahead')
  }
  void visit(stage, life, { isAlone: true, isHindered })
  await until(world, 'a lone caller has not ended', () => life.process.isDead)
  refusal?.remove()
}

/** One caller closes its client during the job. The next one comes at once, and the job is still due for it. */
async function interruptAndRepeat(stage: Stage): Promise<void> {
  const { world } = stage
  await world.clock.advance(vacancyMs)
  for (const isFirst of [true, false]) {
    const life = bearCaller(stage)
    if (isFirst) stage.closesInJob = life
    void visit(stage, life, { isAlone: true, isHindered: false })
    await until(world, 'a lone caller has not ended', () => life.process.isDead)
  }
}

/** Lets time pass until `isDone`. After `restMs` it records the violation, and kills all processes so that the story can go on. */
async function until(world: World, violation: string, isDone: () => boolean): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < restMs && !isDone(); waitedMs += stepMs) await world.advance(stepMs)
  if (isDone()) return true
  const calls = world.living.map(({ process, unsettled }) => `${process.name} in ${unsettled.join(', ')}`)
  world.history.violations.push(`${violation} after ${restMs} ms: ${calls.join('; ')}`)
  for (const life of world.living) world.kill(life)
  return false
}
