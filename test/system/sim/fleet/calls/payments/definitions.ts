/** The two fleets of a story of payments. `pay` takes from a source in its own fleet, and gives to a payee in the other. */
import {
  defineEntity,
  type EntityDefinition,
  type FailedMethod,
  type MethodTurn,
} from '../../../../../../src/entities/index.js'
import { isCoordinationError } from '../../../../../../src/index.js'
import { aborted } from '../../../../../support/aborted.js'
import { effectsTopic } from '../../names.js'
import type { FleetWorld } from '../../world.js'
import type { Pod } from '../pods.js'
import type { Entry, Obstacle, Payment, PaymentHistory, Run } from './history.js'
import { orderMs, pausesMs, payTimeoutMs } from './plan.js'

interface Account {
  entries: number
}

type Method = (state: Account, payment: Payment, turn: MethodTurn) => number | Promise<number>
type Action = (state: Account, payment: Payment, turn: MethodTurn) => void | Promise<void>

export interface Definitions {
  readonly payers: EntityDefinition<
    Account,
    Record<'pay' | 'take' | 'refund', Method> & Record<'order', Action>,
    { count(state: Readonly<Account>): number }
  >
  readonly payees: EntityDefinition<Account, Record<'give', Method> & Record<'block', Action>, Record<never, never>>
}

/** The parts of a story of payments that its methods use. */
export interface Stage {
  readonly world: FleetWorld
  readonly history: PaymentHistory
  /** A trouble may begin at these steps, and may hold them up. */
  reach(step: 'between' | 'give' | 'block', pod: Pod): Promise<void>
  obstacleOf(pod: Pod): Obstacle | undefined
}

export function definitionsOf(stage: Stage, pod: Pod): Definitions {
  const { world, history } = stage
  const { process } = pod

  function enter(kind: Entry['kind'], state: Account, payment: Payment, turn: MethodTurn): number {
    const entry: Entry = { payment: payment.number, kind, number: history.entries++ }
    state.entries += 1
    turn.send({ topic: effectsTopic, messages: [{ value: JSON.stringify(entry) }] })
    world.tell(`${process.name} enters ${entry.number}: ${kind} of payment ${payment.number}`)
    return entry.number
  }

  function begin({ number, by, recovery }: Payment, { attempt }: MethodTurn): Run {
    const run: Run = { payment: number, pod, attempt, beganAt: world.clock.monotonicNow(), results: {} }
    history.runs.push(run)
    world.tell(`${process.name} begins attempt ${attempt} of payment ${number} (${by}, ${recovery})`)
    return run
  }

  async function pay(state: Account, payment: Payment, turn: MethodTurn): Promise<number> {
    const { number, recovery } = payment
    const run = begin(payment, turn)
    const [source, payee] = [turn.of(payers).get(`source ${number}`), turn.of(payees).get(`payee ${number}`)]
    const give = (): Promise<number> =>
      payee.give(payment).catch((error: unknown) => {
        run.met = turn.signal.aborted ? undefined : stage.obstacleOf(pod)
        world.tell(`give of payment ${number} meets ${run.met}: ${error}`)
        throw error
      })
    const trackAbort = (error: unknown): void => {
      if (turn.signal.aborted) run.isAborted = true
      world.tell(`the recovery of payment ${number} fails${turn.signal.aborted ? ' with its run' : ''}: ${error}`)
    }
    const refund = (): Promise<number> =>
      source.refund(payment).catch((error: unknown) => {
        trackAbort(error)
        // This error escapes in place of the first, and may have another reason.
        if (run.met !== 'its own shutdown' || !isCoordinationError(error, 'CLOSED')) run.met = undefined
        throw error
      })
    run.results.take = await source.take(payment)
    await stage.reach('between', pod)
    try {
      run.results.give = await (recovery === 'retry' ? give().catch(give) : give())
    } catch (error) {
      if (recovery === 'read') await source.count().catch(trackAbort)
      if (recovery.startsWith('refund')) run.results.refund = await refund()
      if (recovery === 'refund and time out') {
        await aborted(turn.signal)
        run.isAborted = world.clock.monotonicNow() < run.beganAt + payTimeoutMs - 1
      }
      throw error
    }
    run.met = undefined
    return enter('paid', state, payment, turn)
  }

  function giveUp(state: Account, { input }: FailedMethod, turn: MethodTurn): void {
    begin(input as Payment, turn).results['given up'] = enter('given up', state, input as Payment, turn)
  }

  const shared = { initial: (): Account => ({ entries: 0 }), partitions: 2, cacheBytes: world.setting.cacheBytes }
  const payers: Definitions['payers'] = defineEntity({
    ...shared,
    name: 'payers',
    timeoutMs: payTimeoutMs,
    retry: { pausesMs, giveUp },
    methods: {
      pay,
      take: (state: Account, payment: Payment, turn: MethodTurn) => enter('take', state, payment, turn),
      refund: (state: Account, payment: Payment, turn: MethodTurn) => enter('refund', state, payment, turn),
      order(_state: Account, payment: Payment, turn: MethodTurn): void {
        if (payment.by === 'message') turn.send(payers.message(turn.name, { afterMs: orderMs }).pay(payment))
        else turn.setTimer('pay', payers.timer.pay(payment), { afterMs: orderMs })
      },
    },
    reads: { count: ({ entries }: Readonly<Account>) => entries },
  })
  const payees: Definitions['payees'] = defineEntity({
    ...shared,
    name: 'payees',
    methods: {
      async give(state: Account, payment: Payment, turn: MethodTurn): Promise<number> {
        await stage.reach('give', pod)
        return enter('give', state, payment, turn)
      },
      block: () => stage.reach('block', pod),
    },
  })
  return { payers, payees }
}
