/**
 * The story of orders, which ends each seed of the world `calls`. Messages and timers charge by inner calls, and then
 * cannot ship for longer than `idMs`. The story has its own cluster and one fault, so that the judge knows what excuses
 * a second charge.
 */
import { sleep } from '../../../../../../src/base/runtime.js'
import { LogCopy } from '../../../log-copy.js'
import { committedIn, textOf } from '../../ledger.js'
import { entityOf } from '../../lifecycle/log.js'
import { fleetTopic } from '../../names.js'
import { FleetWorld, slowCommitMs } from '../../world.js'
import { committedEntries } from '../payments/history.js'
import { type Pod, Pods } from '../pods.js'
import { type Facts, violationsOfOrder } from './checkers.js'
import { type Definitions, definitionsOf, type Entry, type Run, type Stage } from './definitions.js'
import { leaseMs, orderMs, type Plan, partitions, planOf } from './plan.js'

const stepMs = 1_000
/** The members have shared the partitions by then. */
const sharingMs = 4_000
/** This wait covers the outage, the longest gap, and two of the longest backoffs. */
const restMs = 120_000

export async function violationsOfOrders({ kind, setting, story, counts }: FleetWorld): Promise<readonly string[]> {
  if (kind !== 'calls') return []
  const plan = planOf(setting.seed)
  const world = new FleetWorld(setting.seed, kind, { leaseMs })
  world.tell(`orders on a new cluster: ${JSON.stringify({ ...plan, orders: undefined })}`)
  const shop = new Shop(world, plan)
  await shop.run()
  const { runs, kafkaAway } = shop
  const committed = committedEntries<Entry>(world)
  const facts: Facts = {
    plan,
    runs,
    kafkaAway,
    committed,
    counts,
    spreadMs: world.brokerClocks.spreadMs,
    slowCommitMs: slowCommitMs(world.setting),
    attempts: committedAttempts(world),
  }
  story.push(...world.story)
  return [...world.history.violations, ...plan.orders.flatMap((order) => violationsOfOrder(order, facts))]
}

function committedAttempts({ cluster, brokerClocks, clock }: FleetWorld): Facts['attempts'] {
  const topic = `${fleetTopic}-orders`
  const log = new LogCopy(cluster, brokerClocks, [{ topic, partitions }])
  log.gather()
  const bornAt = clock.wallNow() - clock.monotonicNow()
  return Array.from({ length: partitions }, (_, partition) => committedIn(log.of(topic, partition)))
    .flat()
    .filter(({ key, value }) => value !== null && textOf(key).startsWith('/a/'))
    .map(({ key, appendedAt }) => ({ entity: entityOf(textOf(key)), at: appendedAt - bornAt }))
}

class Shop implements Stage {
  readonly world: FleetWorld
  readonly plan: Plan
  readonly runs: Run[] = []
  isCarrierUp = false
  kafkaAway: Facts['kafkaAway']
  readonly #pods: Pods<keyof Definitions>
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
      this.#pods.start(plan.hasBank ? ['orders'] : ['orders', 'cards'])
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
    const orders = definitionsOf(this, customer).orders.connect({ client: customer.client, secret: setting.secret })
    await clock.advance(sharingMs)
    await clock.settle(Promise.all(this.plan.orders.map((order) => orders.get(`order ${order.number}`).place(order))))
    customer.process.kill()
  }

  async #strike(owner: Pod): Promise<void> {
    const { clock } = this.world
    const { fault, faultAfterMs, gapMs, keepsId } = this.plan
    await sleep(clock, faultAfterMs)
    if (fault === 'none') return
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
