/**
 * The story of payments, which ends each seed of the world `calls`. Inner calls fail there, and their errors escape their methods.
 *
 * The story has its own cluster and one trouble, so that the judges know why an inner call has failed.
 */
import { sleep } from '../../../../../../src/base/runtime.js'
import type { EntitiesOf } from '../../../../../../src/entities/index.js'
import { gracefulShutdown } from '../../../../../../src/index.js'
import { FleetWorld } from '../../world.js'
import { violationsOfPayment } from './checkers.js'
import { type Definitions, definitionsOf, type Stage } from './definitions.js'
import { committedEntries, type Obstacle, type Payment, type PaymentHistory, type Pod } from './history.js'
import { orderMs, type Plan, planOf } from './plan.js'

const stepMs = 250
/** The members have shared the partitions by then. */
const sharingMs = 4_000
/** This wait covers the longest trouble, and the pauses of a message that has failed throughout. */
const restMs = 60_000
/** By then a caller has learnt that its owner is dead, or has heard from a busy one. */
const noticeMs = 2_500

type Fleets = readonly ('payers' | 'payees')[]

export async function violationsOfPayments({ kind, setting, story, counts }: FleetWorld): Promise<readonly string[]> {
  if (kind !== 'calls') return []
  const plan = planOf(setting.seed)
  const world = new FleetWorld(setting.seed, kind, { leaseMs: plan.leaseMs })
  // The network between the processes has no mishaps then.
  world.isWhole = true
  world.tell(`payments on a new cluster: ${JSON.stringify({ ...plan, payments: undefined })}`)
  const bank = new Bank(world, plan)
  await bank.run()
  const facts = { ...bank.history, plan, counts, committed: committedEntries(world) }
  story.push(...world.story)
  return [...world.history.violations, ...plan.payments.flatMap((payment) => violationsOfPayment(payment, facts))]
}

class Bank implements Stage {
  readonly world: FleetWorld
  readonly history: PaymentHistory = { entries: 0, runs: [], outcomes: new Map() }
  readonly #plan: Plan
  readonly #pods = new Map<Pod, Fleets>()
  #trouble: { readonly since: number; readonly end: Promise<void> } | undefined
  #isTroubleOver = false

  constructor(world: FleetWorld, plan: Plan) {
    this.world = world
    this.#plan = plan
  }

  async run(): Promise<void> {
    const { clock } = this.world
    const { trouble, members, payments } = this.#plan
    for (let member = 0; member < members; member++)
      this.#start(trouble === 'shutdown' ? ['payers', 'payees'] : ['payers'])
    const ofPayees = trouble === 'shutdown' ? undefined : this.#start(['payees'])
    const caller = this.#start([])
    const connection = { client: caller.client, secret: this.world.setting.secret }
    const definitions = definitionsOf(this, caller)
    const [payers, payees] = [definitions.payers.connect(connection), definitions.payees.connect(connection)]
    await clock.advance(sharingMs)
    if (trouble === 'payees dead' && ofPayees !== undefined)
      clock.setTimer(orderMs - 100, () => this.#killForLong(ofPayees))
    if (trouble === 'give queued')
      for (const payment of payments) this.#expect(payees.get(`payee ${payment.number}`).block(payment))
    void this.#pay(payers)
    for (let waitedMs = 0; !this.#isDone && waitedMs < restMs; waitedMs += stepMs) await clock.advance(stepMs)
    // The last transactions get their markers.
    await clock.advance(1_000)
    for (const { process } of this.#pods.keys()) process.kill()
  }

  async reach(step: Parameters<Stage['reach']>[0], pod: Pod): Promise<void> {
    const { trouble } = this.#plan
    if (this.#trouble === undefined && step === 'give' && trouble === 'payees killed in give') this.#killForLong(pod)
    if (this.#trouble === undefined && step === 'give' && trouble === 'Kafka away') this.#stopKafka()
    if (this.#trouble === undefined && step === 'between' && trouble === 'shutdown') {
      void this.#beginTrouble()
      void this.#replace(pod, 'shutdown')
    }
    if (step === 'block') await sleep(pod.process, orderMs)
    if (step === 'block' || (step === 'give' && trouble === 'give slow')) await this.#beginTrouble()
    await sleep(pod.process, pod.process.random() * 200)
  }

  obstacleOf(pod: Pod): Obstacle | undefined {
    const { trouble } = this.#plan
    if (trouble === 'shutdown') return pod.isStopping === true ? 'its own shutdown' : undefined
    const now = this.world.clock.monotonicNow()
    if (this.#isTroubleOver || now - (this.#trouble?.since ?? now) < noticeMs) return undefined
    if (trouble === 'Kafka away') return 'no Kafka'
    if (trouble.startsWith('payees')) return 'no owner'
    return 'a busy owner'
  }

  get #isDone(): boolean {
    if (!this.#isTroubleOver) return false
    const ends = committedEntries(this.world).filter(({ kind }) => kind === 'paid' || kind === 'given up')
    return this.#plan.payments.every(({ number, by }) =>
      by === 'call' ? this.history.outcomes.has(number) : ends.some(({ payment }) => payment === number),
    )
  }

  #beginTrouble(): Promise<void> {
    const { clock } = this.world
    this.#trouble ??= {
      since: clock.monotonicNow(),
      end: sleep(clock, this.#plan.troubleMs).then(() => {
        this.world.tell('the trouble is over')
        this.#isTroubleOver = true
      }),
    }
    return this.#trouble.end
  }

  #killForLong(pod: Pod): void {
    this.#kill(pod)
    void this.#beginTrouble().then(() => this.#succeed(pod))
  }

  #stopKafka(): void {
    const { cluster } = this.world
    const nodes = cluster.nodes.map(({ id }) => id)
    this.world.tell('all brokers stop')
    for (const node of nodes) cluster.stopBroker(node)
    void this.#beginTrouble().then(() => {
      for (const node of nodes) cluster.startBroker(node)
    })
  }

  async #move(): Promise<void> {
    const { move } = this.#plan
    if (move === undefined) return
    await sleep(this.world.clock, move.afterMs)
    const pod = this.history.runs[0]?.pod
    if (pod !== undefined) await this.#replace(pod, move.by)
  }

  async #replace(pod: Pod, by: 'shutdown' | 'kill'): Promise<void> {
    if (by === 'kill') this.#kill(pod)
    else {
      // A signal comes from outside the method that has reached the step.
      await sleep(this.world.clock, 0)
      pod.isStopping = true
      this.world.tell(`${pod.process.name} shuts down`)
      await gracefulShutdown({ client: pod.client, signals: [] })()
      pod.process.kill()
    }
    this.#succeed(pod)
  }

  #kill(pod: Pod): void {
    pod.killedAt = this.world.clock.monotonicNow()
    pod.process.kill()
    this.world.tell(`${pod.process.name} is killed`)
  }

  #succeed(pod: Pod): void {
    this.#start(this.#pods.get(pod) ?? [], this.#plan.keepsId ? pod.client.memberId : undefined)
  }

  #start(fleets: Fleets, memberId = `m${this.#pods.size + 1}`): Pod {
    const { world } = this
    const { secret } = world.setting
    const pod: Pod = world.host(memberId, this.#pods.size)
    const options = { client: pod.client, secret, address: secret && `http://${memberId}.invalid:7070` }
    const definitions = definitionsOf(this, pod)
    this.#pods.set(pod, fleets)
    world.calling.network.attach(pod)
    world.tell(`${pod.process.name} is born, and serves [${fleets}]`)
    for (const fleet of fleets) this.#expect(definitions[fleet].serve(options))
    return pod
  }

  /** All payments begin at about the same time, so that they meet the same trouble. */
  async #pay(payers: EntitiesOf<Definitions['payers']>): Promise<void> {
    const { payments } = this.#plan
    const payerOf = ({ number }: Payment) => payers.get(`payer ${number}`)
    for (const payment of payments) if (payment.by !== 'call') this.#expect(payerOf(payment).order(payment))
    await sleep(this.world.clock, orderMs)
    for (const payment of payments) if (payment.by === 'call') void this.#track(payment, payerOf(payment).pay(payment))
    await this.#move()
  }

  #expect(promise: Promise<unknown>): void {
    promise.catch((error: unknown) => this.world.history.violations.push(`a step of the payments failed with ${error}`))
  }

  async #track({ number }: Payment, call: Promise<number>): Promise<void> {
    const { clock } = this.world
    const beganAt = clock.monotonicNow()
    const outcome = await call.then(
      (result) => ({ result }),
      (error: unknown) => ({ error }),
    )
    this.history.outcomes.set(number, { ...outcome, afterMs: clock.monotonicNow() - beganAt })
    this.world.tell(`the call of payment ${number} ends with ${Object.values(outcome)}`)
  }
}
