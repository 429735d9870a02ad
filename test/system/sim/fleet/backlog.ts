/**
 * The rule that judges time: with no deadly message, kills and restarts cost a backlog no more than a stated multiple of
 * its time without faults, plus the leases that ran out and the takeovers.
 *
 * It has a cluster of its own, so that no other fault or message is part of either time.
 */
import { sleep } from '../../../../src/base/runtime.js'
import { Fleet, type ReceiveTurn } from '../../../../src/fleet/index.js'
import { partitionShard } from '../../../../src/format/fleet/names.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { effectsTopic, fleetName } from './names.js'
import { FleetWorld, type Host, pickerOf } from './world.js'

/** By the number of kills. */
const multiples = { 1: 2, 2: 5, 3: 12 } as const
/** A new member waits a second for others before it takes all partitions, and an owner gives its calls as long to end. */
const takeoverMs = 2_000
const stepMs = 50
/** The longest time for a step without faults. */
const restMs = 40_000
/** The members have shared the partitions by then. */
const sharingMs = 5_000
/** Until then all named timers of a backlog are stored. */
const timerMs = 3_000

interface Plan {
  readonly kills: keyof typeof multiples
  readonly members: number
  readonly entities: number
  /** `receive` awaits for this long. */
  readonly callMs: number
  /** The restart waits until the survivor has begun to receive, so the survivor gives partitions back during its calls. */
  readonly isRestartLate: boolean
  /** A process with a new member id must wait for the lease of the killed one. */
  readonly keepsId: boolean
}

interface Pod extends Host {
  readonly fleet: Fleet<undefined, { received: number }, null>
}

function planOf(seed: number): Plan {
  const pick = pickerOf(seededRandom(seed ^ 0x510e527f))
  const members = pick(1, 2)
  return {
    kills: pick(1, 2, 2, 3),
    members,
    entities: pick(48, 64, 96),
    callMs: pick(200, 200, 2_000, 2_000, 8_000),
    isRestartLate: members > 1 && pick(false, true),
    keepsId: pick(false, true),
  }
}

/** Every fourth seed has a backlog: of messages in the world `messages`, and of named timers in the world `lifecycle`. */
export async function violationsOfTime({ kind, setting, story, counts }: FleetWorld): Promise<readonly string[]> {
  if ((kind !== 'messages' && kind !== 'lifecycle') || setting.seed % 4 !== 0) return []
  const plan = planOf(setting.seed)
  const world = new FleetWorld(setting.seed, kind)
  world.tell(`a backlog on a new cluster: ${JSON.stringify(plan)}`)
  const service = new Service(world, plan)
  const violation = await service.judge()
  service.end()
  story.push(...world.story)
  counts.note(`backlog: ${service.kills} kill(s)`)
  if (plan.isRestartLate) counts.note('backlog: given back during its calls')
  return violation === undefined ? [] : [violation]
}

class Service {
  kills = 0
  readonly #world: FleetWorld
  readonly #plan: Plan
  readonly #pods: Pod[] = []
  /** The calls of `receive` for the present backlog. */
  #calls: { readonly pod: Pod; readonly partition: number; readonly attempt: number; readonly at: number }[] = []
  /** The entities for which one of those has returned. */
  readonly #returned = new Set<string>()

  constructor(world: FleetWorld, plan: Plan) {
    this.#world = world
    this.#plan = plan
  }

  async judge(): Promise<string | undefined> {
    const { clock, setting } = this.#world
    const { members, kills, entities, callMs, keepsId, isRestartLate } = this.#plan
    for (let member = 0; member < members; member++) this.#start()
    await clock.advance(sharingMs)
    const backlog = `a backlog of ${entities} calls of ${callMs} ms`
    const usualMs = await this.#timeBacklog(0, restMs)
    if (usualMs === undefined) return `${backlog} was not done within ${restMs} ms without faults`
    const leaseMs = keepsId && !isRestartLate ? 0 : setting.leaseMs
    const limitMs = multiples[kills] * usualMs + kills * (leaseMs + takeoverMs)
    const tookMs = await this.#timeBacklog(kills, limitMs)
    this.#world.tell(
      `the backlog took ${usualMs} ms without faults, and ${tookMs ?? 'more'} of ${limitMs} ms with them`,
    )
    if (tookMs === undefined) return `${backlog} took ${usualMs} ms, and over ${limitMs} ms with ${this.kills} kill(s)`
    return this.#calls.some(({ attempt }) => attempt > 1) ? `a kill has raised an attempt in ${backlog}` : undefined
  }

  end(): void {
    for (const { process } of this.#pods) process.kill()
  }

  /** The time from the first call of `receive` to the last commit. Undefined if that exceeds `limitMs`. */
  async #timeBacklog(kills: number, limitMs: number): Promise<number | undefined> {
    const { clock, cluster } = this.#world
    const committed = (): number => cluster.committed(effectsTopic).length
    const wanted = committed() + this.#plan.entities
    const sentAt = clock.monotonicNow()
    this.#calls = []
    this.#returned.clear()
    void this.#send()
    void this.#kill(kills)
    for (;;) {
      await clock.advance(stepMs)
      const [first] = this.#calls
      const tookMs = Math.round(clock.monotonicNow() - (first?.at ?? sentAt))
      if (tookMs > (first === undefined ? restMs : limitMs)) return undefined
      if (this.#returned.size === this.#plan.entities && committed() === wanted) return tookMs
    }
  }

  async #send(): Promise<void> {
    const world = this.#world
    const names = Array.from({ length: this.#plan.entities }, (_, index) =>
      world.nameIn(index % world.setting.statePartitions, index),
    )
    const ledger = world.ledger()
    const sends = (world.kind === 'lifecycle' ? names : names.slice(0, 1)).map(async (name) => {
      const owner = ledger.ownerOf(partitionShard(world.partitionOf(name)))
      const fleet = this.#pods.find(({ client }) => client.memberId === owner)?.fleet
      if (fleet === undefined) throw new Error(`${name} has no owner after ${sharingMs} ms without faults`)
      const handle = await fleet.open(name)
      await handle.update((_, turn) => {
        if (world.kind === 'lifecycle') turn.setTimer('work', null, { afterMs: timerMs })
        else turn.send(names.map((entity) => fleet.message(entity, null)))
      })
      await handle.close()
    })
    await Promise.all(sends)
  }

  /** Each kill hits the owner of partition 0 early in its first calls, so the same messages meet every death. */
  async #kill(kills: number): Promise<void> {
    const { clock, random } = this.#world
    const { callMs, isRestartLate, keepsId } = this.#plan
    while (this.kills < kills) {
      const { process, client } = await this.#receiver()
      await sleep(clock, (random() * callMs) / 4)
      process.kill()
      this.kills += 1
      this.#world.tell(`${process.name} is killed after ${this.#calls.length} calls`)
      if (isRestartLate) await this.#receiver()
      this.#start(keepsId ? client.memberId : undefined)
    }
  }

  /** Resolves with a living process that has begun to receive in partition 0. */
  async #receiver(): Promise<Pod> {
    for (;;) {
      const call = this.#calls.findLast(({ partition }) => partition === 0)
      if (call?.pod.process.isDead === false) return call.pod
      await sleep(this.#world.clock, stepMs)
    }
  }

  #start(memberId = `m${this.#pods.length + 1}`): void {
    const world = this.#world
    const host = world.host(memberId, this.#pods.length)
    const receive = async (state: { received: number }, _: null, turn: ReceiveTurn): Promise<void> => {
      const { name, attempt } = turn
      this.#calls.push({ pod, partition: world.partitionOf(name), attempt, at: world.clock.monotonicNow() })
      world.tell(`${host.process.name}: ${name} receives`)
      await sleep(host.process, this.#plan.callMs)
      state.received += 1
      this.#returned.add(name)
      turn.send({ topic: effectsTopic, messages: [{ value: name }] })
    }
    const fleet: Pod['fleet'] = new Fleet({
      client: host.client,
      name: fleetName,
      address: `http://${memberId}.invalid`,
      placement: 'partition',
      durable: { initial: () => ({ received: 0 }), receive, partitions: world.setting.statePartitions },
    })
    const pod = { ...host, fleet }
    this.#pods.push(pod)
    world.tell(`${host.process.name} is born`)
    void fleet.join()
  }
}
