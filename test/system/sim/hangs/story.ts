/** A story of hangs: the members' functions hang or fail for a while. Then they behave, and all members must recover. */
import { parseCron } from '../../../../src/jobs/cron.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { violationsOf } from '../checkers.js'
import { scheduleFaults } from '../faults.js'
import { role } from '../jobs/plan.js'
import type { Verdict } from '../seed.js'
import { World } from '../world.js'
import { hangViolationsOf } from './checkers.js'
import { HangHistory } from './history.js'
import { takePart } from './members.js'
import { busyTopic, cron, inputEveryMs, type Plan, planOf, type Stage, tableTopic } from './plan.js'

const hangsMs = 25_000
/** The members recover within this time. Health remembers failures for 10 s, and a cut-off `close` takes as long. */
const restMs = 40_000
const probeEveryMs = 250

export async function runHangStory(seed: number, kind: Plan['kind']): Promise<Verdict> {
  // The first call reads the parser from disk. Virtual time would run on meanwhile.
  await parseCron(cron)
  const ownSeed = seed ^ (kind === 'lead' ? 0x510e527f : 0x1b05688c)
  const plan = planOf(kind, seededRandom(~ownSeed))
  const world: World = new World(ownSeed, {
    setting: { roles: [role], members: plan.members, faultMs: hangsMs, ...(!plan.hasFaults && { pace: 'slow' }) },
    // A due time is by a broker's clock.
    clockSpreadsMs: [0],
    begin: (life) => {
      if (life.roles.length > 0) void takePart(stage, life)
    },
  })
  world.tell(`a story of hangs: ${JSON.stringify(plan)} ${JSON.stringify(world.setting)}`)
  for (const topic of [busyTopic, tableTopic]) world.cluster.createTopic(topic)
  await world.warmUp()
  const stage: Stage = { world, plan, history: new HangHistory(), operator: world.bear('operator', []), isCalm: false }
  for (let member = 1; member <= plan.members; member += 1) world.bear(`m${member}`)

  for (let at = 0; at < hangsMs + restMs; at += inputEveryMs) world.clock.setTimer(at, () => addInput(world))
  const endings = plan.hasFaults ? scheduleFaults(world) : []
  for (let ms = 0; ms < hangsMs; ms += probeEveryMs) await step(stage)
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  await recover(stage)

  for (const life of world.lives) life.process.kill()
  // The last transactions get their markers.
  await world.advance(2_000)
  const violations = [...hangViolationsOf(stage), ...violationsOf(world)]
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts: world.counts, story: world.history.story }
}

function addInput({ cluster, clock }: World): void {
  if (cluster.position(busyTopic, 0).leaderId < 0) return
  const timestamp = BigInt(Math.trunc(clock.wallNow()))
  cluster.append(busyTopic, 0, { records: [{ key: null, value: Buffer.from('input'), headers: [], timestamp }] })
}

/** Lets time pass, and asks each member for its health. */
async function step({ world, history }: Stage): Promise<void> {
  await world.advance(probeEveryMs)
  for (const life of world.members) {
    if (!life.process.isRunning) continue
    const [health] = life.client.health().roles
    history.probes.push({ life, at: life.process.monotonicNow(), activity: health?.activity, problem: health?.problem })
  }
}

/** Only a member without the option is restarted. The others must lead or stand by again, beside their hung functions. */
async function recover(stage: Stage): Promise<void> {
  const { world, plan, history } = stage
  stage.isCalm = true
  world.tell('the functions behave again')
  for (const life of world.members) {
    if (!plan.withoutOption.includes(life.memberId) || life.signal.aborted) continue
    world.kill(life)
    world.bear(life.memberId)
  }
  const before = history.calls.length
  const isSuperseded = (life: object) =>
    history.endings.some((one) => one.life === life && Object(one.error).code === 'SUPERSEDED')
  const states = () =>
    world.members
      .filter((life) => !isSuperseded(life))
      .flatMap((life) => history.probes.findLast((probe) => probe.life === life) ?? [])
      .map(({ activity, problem }) => problem ?? activity)
      .sort()
  const works = (): boolean =>
    plan.kind === 'schedule'
      ? history.calls.slice(before).filter(({ settledAt }) => settledAt !== undefined).length >= 2
      : history.calls.some((call) => !call.life.process.isDead && !call.hang && !call.abort && !call.settledAt)
  for (let ms = 0; ms < restMs; ms += probeEveryMs) {
    await step(stage)
    const [first, ...others] = states()
    if (first === 'leading' && others.every((state) => state === 'standing-by') && works()) {
      world.counts.note('judged: all members recovered')
      return
    }
  }
  world.history.violations.push(`the members have not recovered after ${restMs} ms: ${states().join('; ')}`)
}
