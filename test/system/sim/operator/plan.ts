/** What a seed of the world `operator` decides before it begins, and what its processes then did and were told. */
import type { DueRun, PauseResult, TriggerOptions, TriggerResult } from '../../../../src/index.js'
import type { MemberLife } from '../member-life.js'
import type { World } from '../world.js'

export const faultMs = 30_000

export interface Plan {
  /** The time between two due times. A retry fits only into the long one. */
  readonly periodMs: number
  readonly interrupted: 'run' | 'skip'
  readonly missed: 'run' | 'skip'
  readonly onError: 'retry' | undefined
  readonly maxAttempts: number | undefined
  /**
   * Each attempt of one run kills its process, or ignores its signal while a deploy replaces its process. Seeds with
   * `deploys` have no other fault, because a shutdown that cannot reach Kafka looks like a crash.
   */
  readonly curse: 'crashes' | 'deploys' | undefined
  /** The number of the call of the job, from 0, that begins the cursed run. Later ones are often requested. */
  readonly cursedCall: number
  /** The chance of an order to be a `pause` while the job is meant to run. */
  readonly pauseShare: number
}

export function planOf(random: () => number): Plan {
  const periodMs = random() < 0.6 ? 4_000 : 20_000
  const dice = random()
  return {
    periodMs,
    interrupted: random() < 0.85 ? 'run' : 'skip',
    missed: random() < 0.7 ? 'run' : 'skip',
    onError: random() < (periodMs > 10_000 ? 0.8 : 0.2) ? 'retry' : undefined,
    maxAttempts: random() < 0.2 ? 2 + Math.floor(random() * 2) : undefined,
    curse: dice < 0.1 ? 'crashes' : dice < 0.2 ? 'deploys' : undefined,
    cursedCall: Math.floor(random() * 3),
    pauseShare: random() * 0.5,
  }
}

/** The first due time that does not lie before `at`. */
export function dueTimeFrom({ periodMs }: Plan, at: number): number {
  return Math.ceil(at / periodMs) * periodMs
}

export type Order =
  | { readonly call: 'pause' | 'resume' }
  | { readonly call: 'trigger'; readonly id: string; readonly due: TriggerOptions['due'] }

/** Whether the order is the command of a leader's log. Its time was not typed. */
export function isPasted(order: Order): boolean {
  return order.call === 'trigger' && order.id.startsWith('repeat-')
}

/** One call of an operator. Times are true wall times. It has no result if it rejected, or its process was killed. */
export interface OrderCall {
  readonly order: Order
  /** The member id of its client, which makes one call at a time. */
  readonly operator: string
  readonly from: number
  told?: { readonly result: PauseResult | TriggerResult; readonly at: number }
}

/** One call of the job. Times are true wall times. It has no end if a fault killed its process. */
export interface JobCall extends DueRun {
  readonly term: bigint
  readonly at: number
  /** When its process has called `schedule`. */
  readonly scheduledAt: number
  end?: 'finished' | 'stopped' | 'thrown' | 'met an error of Kafka' | 'crashed'
  endedAt?: number
  /** Whether its process shut down during the call, while Kafka could be reached. */
  isDeployed?: true
}

export interface Stage {
  readonly world: World
  readonly plan: Plan
  readonly orders: OrderCall[]
  readonly jobCalls: JobCall[]
  isCalm: boolean
  /** The command that a leader's log offers for the last attempt that has thrown. */
  offered?: Order
  /** Is told each step of a leader's work on the job. */
  onLeaderStep?: ((step: string, life: MemberLife) => void) | undefined
}
