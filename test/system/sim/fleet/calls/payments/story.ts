/**
 * The story of payments, which ends each seed of the world `calls`. Inner calls fail there, and their errors escape their methods.
 *
 * The story has its own cluster and one trouble, so that the judges know why an inner call has failed.
 */
import { sleep } from '../../../../../../src/base/runtime.js'
import type { EntitiesOf } from '../../../../../../src/entities/index.js'
import { FleetWorld } from '../../world.js'
import { type Pod, Pods } from '../pods.js'
import { violationsOfPayment } from './checkers.js'
import { type Definitions, definitionsOf, type Stage } from './definitions.js'
import { committedEntries, type Obstacle, type Payment, type PaymentHistory } from './history.js'
import { orderMs, type Plan, planOf } from './plan.js'

const stepMs = 250
/** The members have shared the partitions by then. */
const sharingMs = 4_000
/** This wait covers the longest trouble, and the pauses of a message that has failed throughout. */
const restMs = 60_000
/** By then a caller has learnt that its owner is dead, or has heard from a busy one. */
const noticeMs = 2_500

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
  readonly #pods: Pods<keyof Definitions>
  #trouble: { readonly since: number; readonly end: Promise<void> } | undefined
  #isTroubleOver = false

  constructor(world: FleetWorld, plan: Plan) {
    this.world = world
    this.#plan = plan
    this.#pods = new Pods(world, (pod) => definitionsOf(this, pod))
  }

  async run(): Promise<void> {
    const { clock } = this.world
    const { trouble, members, payments } = this.#plan
    for (let member = 0; member < members; member++)
      this.#pods.start(trouble === 'shutdown' ? ['payers', 'payees'] : ['payers'])
    const ofPayees = trouble === 'shutdown' ? undefined : this.#pods.start(['payees'])
    const caller = this.#pods.start([])
    const connection = { client: caller.client, secret: this.world.setting.secret }
    const definitions = definitionsOf(this, caller)
    const [payers, payees] = [definitions.payers.connect(connection), definitions.payees.connect(connection)]
    await clock.advance(sharingMs)
    if (trouble === 'payees dead' && ofPayees !== undefined)
      clock.setTimer(orderMs - 100, () => this.#killForLong(ofPayees))
    if (trouble === 'give queued')
      for (const payment of payments) this.#pods.expect(payees.get(`payee ${payment.number}`).block(payment))
    void this.#pay(payers)
    for (let waitedMs = 0; !this.#isDone && waitedMs < restMs; waitedMs += stepMs) await clock.advance(stepMs)
    // The last transactions get their markers.
    await clock.advance(1_000)
    this.#pods.close()
  }

  async reach(step: Parameters<Stage['reach']>[0], pod: Pod): Promise<void> {
    const { trouble } = this.#plan
    if (this.#trouble === undefined && step === 'give' && trouble === 'payees killed in give') this.#killForLong(pod)
    if (this.#trouble === undefined && step === 'give' && trouble === 'Kafka away')
      void this.#pods.stopKafka(this.#beginTrouble())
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
    this.#pods.kill(pod)
    void this.#beginTrouble().then(() => this.#pods.succeed(pod, this.#plan.keepsId))
  }

  async #move(): Promise<void> {
    const { move } = this.#plan
    if (move === undefined) return
    await sleep(this.world.clock, move.afterMs)
    const pod = this.history.runs[0]?.pod
    if (pod !== undefined) await this.#replace(pod, move.by)
  }

  async #replace(pod: Pod, by: 'shutdown' | 'kill'): Promise<void> {
    if (by === 'kill') this.#pods.kill(pod)
    else await this.#pods.shutDown(pod)
    this.#pods.succeed(pod, this.#plan.keepsId)
  }

  /** All payments begin at about the same time, so that they meet the same trouble. */
  async #pay(payers: EntitiesOf<Definitions['payers']>): Promise<void> {
    const { payments } = this.#plan
    const payerOf = ({ number }: Payment) => payers.get(`payer ${number}`)
    for (const payment of payments) if (payment.by !== 'call') this.#pods.expect(payerOf(payment).order(payment))
    await sleep(this.world.clock, orderMs)
    for (const payment of payments) if (payment.by === 'call') void this.#track(payment, payerOf(payment).pay(payment))
    await this.#move()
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
