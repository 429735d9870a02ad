/** The faults that strike at one step of an order: at a request of its operator, or while a leader obeys it. */
import { parseRole } from '../../../../src/format/names.js'
import { notesPlace } from '../../../../src/format/notes/topic.js'
import { oneOf } from '../faults.js'
import { role } from '../jobs/plan.js'
import type { MemberLife } from '../member-life.js'
import { coordinationTopic } from '../names.js'
import type { World } from '../world.js'
import type { Stage } from './plan.js'

export const notes = notesPlace(coordinationTopic, parseRole(role))
/** No mishap lasts longer. */
export const mishapMs = 6_000

/** The writing requests of an operator. The first Produce only reads the broker's time. */
const operatorSteps = ['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'second Produce', 'EndTxn']

/** Starts another replica in the place of one that ends. An operator is not replaced. */
function replace(world: World, life: MemberLife): void {
  if (life.roles.length === 0) return
  const memberId = world.random() < 0.5 ? life.memberId : `m${world.lives.length}`
  void life.process.ended.then(() => world.clock.setTimer(world.random() * 1_000, () => world.bear(memberId)))
}

export function crash(world: World, life: MemberLife): void {
  replace(world, life)
  world.kill(life)
}

export function deploy(world: World, life: MemberLife): void {
  if (life.signal.aborted) return
  replace(world, life)
  world.tell(`${life.process.name} closes`)
  void life.close().then(() => life.process.kill())
}

function cutOff({ cluster, clock, random }: World, lives: readonly MemberLife[]): void {
  const direction = random() < 0.5 ? 'toBroker' : 'toClient'
  for (const { network } of lives) for (const { id } of cluster.nodes) network.silence(direction, id)
  clock.setTimer(random() * mishapMs, () => {
    for (const { network } of lives) network.lift()
  })
}

function restartBroker({ cluster, clock, random }: World): void {
  const { leaderId } = cluster.position(notes.topic, notes.partition)
  if (leaderId < 0 || !cluster.accepts(leaderId)) return
  cluster.killBroker(leaderId)
  clock.setTimer(random() * mishapMs, () => cluster.startBroker(leaderId))
}

const mishaps: Readonly<Record<string, (world: World, life: MemberLife) => void>> = {
  'a crash': crash,
  'a shutdown': deploy,
  'a freeze': ({ clock, random }, { process }) => {
    process.stop()
    clock.setTimer(random() * mishapMs, () => process.continue())
  },
  'an outage': (world, life) => {
    const dice = world.random()
    if (dice < 0.3) restartBroker(world)
    else cutOff(world, dice < 0.6 ? world.living : [life])
  },
}

function strike({ world, plan, isCalm }: Stage, life: MemberLife, step: string): void {
  const [name, begin] = oneOf(world, Object.entries(mishaps)) ?? []
  if (isCalm || !life.process.isRunning || plan.curse === 'deploys') return
  world.counts.note(`fault: ${name} at ${step}`)
  world.tell(`${life.process.name} meets ${name} at ${step}`)
  // The request of this step is then on its way, and the library is not called from within itself.
  world.clock.setTimer(0, () => life.process.isDead || begin?.(world, life))
}

/** Lets some calls meet a mishap at one of their writing requests, and some leaders at a step after the commit. */
export function haunt(stage: Stage, operator: MemberLife): void {
  const { world } = stage
  let doomed = world.random() < 0.35 ? oneOf(world, operatorSteps) : undefined
  let stepsLeft = world.random() < 0.6 ? 1 + Math.floor(world.random() * 6) : 0
  let hasProduced = false
  operator.onRequest = (api) => {
    const step = api === 'Produce' && hasProduced ? 'second Produce' : api
    hasProduced ||= api === 'Produce'
    if (step === doomed) {
      doomed = undefined
      strike(stage, operator, `the operator's ${step}`)
    }
    if (api !== 'EndTxn' || stepsLeft <= 0) return
    stage.onLeaderStep = (step, life) => {
      stepsLeft -= 1
      if (stepsLeft === 0) strike(stage, life, step)
    }
  }
}

/** Reports each write of a replica to the notes topic, and the commit that follows it. */
export function reportWrites(stage: Stage, life: MemberLife): void {
  let hasWritten = false
  life.onRequest = (_, request) => {
    if (request.api === 'Produce' && request.topics.some(({ topic }) => topic === notes.topic)) {
      hasWritten = true
      stage.onLeaderStep?.("the leader's Produce", life)
    } else if (request.api === 'EndTxn' && hasWritten) {
      hasWritten = false
      stage.onLeaderStep?.("the leader's EndTxn", life)
    }
  }
}
