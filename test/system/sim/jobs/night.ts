/**
 * The story of a night: one long run of a job that stops at its signal, through faults, deploys, an outage, a stalled topic,
 * and an outside API that fails. The run must end, and its rows must say what its attempts did.
 */
import { sleep } from '../../../../src/base/runtime.js'
import type { DueRun, Leadership } from '../../../../src/index.js'
import { parseCron } from '../../../../src/jobs/cron.js'
import { code } from '../../../../src/testing/memory/codes.js'
import { codeOf } from '../../../support/code-of.js'
import { violationsOf } from '../checkers.js'
import { likelyLeader, scheduleFaults } from '../faults.js'
import type { MemberLife } from '../member-life.js'
import { guardedTopic as topic } from '../names.js'
import type { Verdict } from '../seed.js'
import { World } from '../world.js'
import { isOver, type Night, type NightCall, nightViolationsOf } from './night-checkers.js'
import { lastRows, notesLogOf } from './notes-log.js'
import { clockSpreadMs, role } from './plan.js'

const faultMs = 30_000
const customers = 8
/** Covers the longest pauses after failures and after stalls. */
const restMs = 400_000

export async function runNightStory(seed: number): Promise<Verdict> {
  // The first call reads the parser from disk, while virtual time would run on.
  await parseCron('@daily')
  const world: World = new World(seed ^ 0x6a09e667, {
    setting: { roles: [role], faultMs },
    clockSpreadsMs: [0, clockSpreadMs],
    begin: (life) => void schedule(world, night, cron, life),
  })
  const { random, clock } = world
  const night: Night = {
    interrupted: random() < 0.85 ? 'run' : 'skip',
    onError: random() < 0.75 ? 'retry' : undefined,
    apiFailures: Math.floor(random() ** 2 * 7),
    calls: [],
  }
  world.tell(`the story of a night: ${JSON.stringify(night)} ${JSON.stringify(world.setting)}`)
  await world.warmUp()
  const due = new Date(clock.wallNow() + 15_000)
  const cron = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`
  for (const memberId of ['m1', 'm2']) world.bear(memberId)
  await clock.advanceUntil(() => night.calls.length > 0, 30_000)

  const endings = [...scheduleFaults(world), ...disturb(world)]
  await world.advance(faultMs + 50)
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  world.tell('the world is whole again')
  const hasEnded = (): boolean => isOver(night, lastRows(notesLogOf(world)).at(-1))
  for (let waitedMs = 0; waitedMs < restMs && !hasEnded(); waitedMs += 5_000) await world.advance(5_000)
  // An attempt that must not come would come now.
  await world.advance(12_000)
  for (const life of world.lives) life.process.kill()

  const violations = [...nightViolationsOf(world, night), ...violationsOf(world)]
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts: world.counts, story: world.history.story }
}

/** Adds a deploy, an outage and a stalled topic, each in some stories. One stall in three lasts to the end. */
function disturb(world: World): readonly (() => void)[] {
  const { random, clock, cluster, counts } = world
  const soon = (name: string, share: number, begin: () => void): void => {
    if (random() >= share) return
    counts.note(`fault: ${name}`)
    clock.setTimer(random() ** 2 * 12_000, () => {
      world.tell(name)
      begin()
    })
  }
  const lift = (): void => {
    for (const { network } of world.living) network.lift()
  }
  soon('a deploy', 0.5, () => {
    const life = likelyLeader(world)
    void life?.close().then(() => life.process.kill())
    world.bear('deployed')
  })
  soon('an outage', 0.4, () => {
    for (const { network } of world.living) for (const { id } of cluster.nodes) network.silence('toBroker', id)
    clock.setTimer(random() * 15_000, lift)
  })
  soon('a stalled topic', 0.4, () => {
    const rule = cluster.rule(
      {
        when: ({ request }) => request.api === 'Produce' && request.topics.some((one) => one.topic === topic),
        times: Number.POSITIVE_INFINITY,
      },
      { do: 'answer', errorCode: code.notEnoughReplicas },
    )
    if (random() < 2 / 3) clock.setTimer(random() * 15_000, () => rule.remove())
  })
  return [lift]
}

async function schedule(world: World, night: Night, cron: string, life: MemberLife): Promise<void> {
  const { interrupted, onError } = night
  const known = new Set<Leadership>()
  const job = async (leadership: Leadership, { attempt }: DueRun): Promise<void> => {
    if (!known.has(leadership)) life.trackTenure(leadership)
    known.add(leadership)
    const call: NightCall = { attempt, at: world.clock.wallNow(), signal: leadership.signal }
    night.calls.push(call)
    world.tell(`${life.process.name} begins attempt ${attempt}`)
    await bill(night, life, leadership, call).finally(() => {
      call.endedAt = world.clock.wallNow()
      world.counts.note(`attempt: ${call.end}`)
      world.tell(`attempt ${attempt} has ${call.end}`)
    })
  }
  await life.client.schedule(role, cron, job, { interrupted, onError, signal: life.signal }).catch((error: unknown) => {
    if (codeOf(error) !== 'SUPERSEDED') world.history.violations.push(`schedule rejected: ${error}`)
  })
}

async function bill(night: Night, life: MemberLife, leadership: Leadership, call: NightCall): Promise<void> {
  for (let customer = 0; customer < customers; customer++) {
    if (call.signal.aborted) {
      call.end = 'stopped'
      return
    }
    if (customer === customers / 2 && night.calls.filter(({ end }) => end === 'thrown').length < night.apiFailures) {
      call.end = 'thrown'
      throw new Error('the API has failed')
    }
    let sent: Promise<unknown> | undefined
    await life.attempt(leadership, 1, (value) => {
      sent = leadership.send({ topic, messages: [{ partition: 0, value }] })
      return sent
    })
    await sent?.catch((cause: unknown) => {
      call.end = 'met an error of Kafka'
      throw life.process.random() < 0.5 ? cause : new Error(`customer ${customer} was not billed`, { cause })
    })
    await sleep(life.process, 500)
  }
  call.end = 'finished'
}
