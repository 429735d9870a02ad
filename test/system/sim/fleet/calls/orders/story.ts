/**
 * The two stories of orders, which end each seed of the world `calls`. Messages and timers charge by inner calls, and
 * then cannot ship for longer than `idMs`. Each story has its own cluster and one fault, so that the judge knows
 * what excuses a second charge.
 */
import { sleep } from '../../../../../../src/base/runtime.js'
import { FleetWorld } from '../../world.js'
import { committedEntries } from '../payments/history.js'
import { type Pod, Pods } from '../pods.js'
import { type Facts, violationsOfOrder } from './checkers.js'
import { type Definitions, definitionsOf, type Entry, type Run, type Stage } from './definitions.js'
import { busyPlanOf, cardsOf, leaseMs, orderMs, type Plan, planOf } from './plan.js'

const stepMs = 1_000
/** The members have shared the partitions by then. */
const sharingMs = 4_000
/** This wait covers the outage, the longest gap, and two of the longest backoffs. */
const restMs = 120_000
/** The pause between two calls of the customer to a busy card. */
const touchMs = 3_000
/** After all were killed, the bank is back so much earlier than the orders, and the customer's calls come first. */
const bankAheadMs = 1_500

export async function violationsOfOrders(world: FleetWorld): Promise<readonly string[]> {
  if (world.kind !== 'calls') return []
  const { seed } = world.setting
  return [...(await violationsOfPlan(world, planOf(seed))), ...(await violationsOfPlan(world, busyPlanOf(seed)))]
}

async function violationsOfPlan({ kind, setting, story, counts }: FleetWorld, plan: Plan): Promise<readonly string[]> {
  const world = new FleetWorld(setting.seed, kind, { leaseMs })
  world.tell(`orders on a new cluster: ${JSON.stringify({ ...plan, orders: undefined })}`)
  const shop = new Shop(world, plan)
  await shop.run()
  const { runs, kafkaAway } = shop
  const committed = committedEntries<Entry>(world)
  const hasWarned = world.story.some((line) => line.includes('may have taken effect twice'))
  const facts: Facts = { plan, runs, kafkaAway, committed, hasWarned, counts }
  story.push(...world.story)
  return [...world.history.violations, ...plan.orders.flatMap((order) => violationsOfOrder(order, facts))]
}

class Shop implements Stage {
  readonly world: FleetWorld
  readonly plan: Plan
  readonly runs: Run[] = []
  isCarrierUp = false
  kafkaAway: Facts['kafkaAway']
  readonly #pods: Pods<keyof Definitions>
  /** The first processes that serve the orders. */
  readonly #members: Pod[] = []
  /** The process that serves only the cards. */
  #bank: Pod | undefined
  #entries = 0

  constructor(world: FleetWorld, plan: Plan) {
    this.world = world
    this.plan = plan
    this.#pods = new Pods(world, (pod) => definitionsOf(this, pod))
  }

  async run(): Promise<void> {
    const { world, plan } = this
    const { clock } = world
    // The network between the processes has no mishaps then.
    world.isWhole = true
    for (let member = 0; member < plan.members; member++)
      this.#members.push(this.#pods.start(plan.hasBank ? ['orders'] : ['orders', 'cards']))
    if (plan.hasBank) this.#bank = this.#pods.start(['cards'])
    await this.#place()
    world.isWhole = !plan.hasMishaps
    await clock.advance(orderMs + plan.outageMs)
    world.tell('the carrier is back')
    world.isWhole = this.isCarrierUp = true
    for (let waitedMs = 0; !this.#isDone && waitedMs < restMs; waitedMs += stepMs) await clock.advance(stepMs)
    // The last transactions get their markers.
    await clock.advance(1_000)
    this.#pods.close()
  }

  nextEntry(): number {
    return this.#entries++
  }

  begin(run: Run): void {
    if (this.runs.push(run) === 1) this.#pods.expect(this.#strike(run.pod))
  }

  get #isDone(): boolean {
    return (
      committedEntries<Entry>(this.world).filter(({ card }) => card === undefined).length >= this.plan.orders.length
    )
  }

  async #place(): Promise<void> {
    const { clock, setting } = this.world
    const customer = this.#pods.start([])
    const [definitions, options] = [definitionsOf(this, customer), { client: customer.client, secret: setting.secret }]
    const orders = definitions.orders.connect(options)
    await clock.advance(sharingMs)
    await clock.settle(Promise.all(this.plan.orders.map((order) => orders.get(`order ${order.number}`).place(order))))
    if (!this.plan.areCardsBusy) return customer.process.kill()
    const cards = definitions.cards.connect(options)
    for (const order of this.plan.orders)
      for (const card of cardsOf(order)) void keepCalling(customer, () => cards.get(card).touch(order))
  }

  async #killAll(): Promise<void> {
    const { gapMs, keepsId } = this.plan
    const bank = this.#bank
    for (const pod of this.#members.concat(bank ?? [])) this.#pods.kill(pod)
    await sleep(this.world.clock, gapMs)
    if (bank !== undefined) this.#pods.succeed(bank, keepsId)
    await sleep(this.world.clock, bankAheadMs)
    for (const pod of this.#members) this.#pods.succeed(pod, keepsId)
  }

  async #strike(owner: Pod): Promise<void> {
    const { clock } = this.world
    const { fault, faultAfterMs, gapMs, keepsId } = this.plan
    await sleep(clock, faultAfterMs)
    if (fault === 'none') return
    if (fault === 'all killed') return await this.#killAll()
    if (fault === 'newcomer') return void this.#pods.succeed(owner, false)
    if (fault === 'Kafka away') {
      this.kafkaAway = { from: clock.monotonicNow(), until: clock.monotonicNow() + gapMs }
      return await this.#pods.stopKafka(sleep(clock, gapMs))
    }
    const pod = (fault === 'cards killed' && this.#bank) || owner
    if (fault === 'shutdown') await this.#pods.shutDown(pod)
    else this.#pods.kill(pod)
    await sleep(clock, gapMs)
    this.#pods.succeed(pod, keepsId)
  }
}

/** It ends with its process. A call that fails in an outage is not retried. */
async function keepCalling({ process }: Pod, call: () => Promise<unknown>): Promise<never> {
  for (;;)
    await call().then(
      () => sleep(process, touchMs),
      () => sleep(process, 100),
    )
}
