/** The parts of a row in the table of interruptions. `harness.ts` runs the row. */
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import type { MemoryLink } from '../../../src/testing/index.js'
import type { ClusterSetup } from '../../support/memory.js'
import type { SimulatedProcess } from '../../support/simulated-process.js'

/** One simulated process. */
export interface Actor {
  readonly memberId: string
  /** Created at its first use. */
  readonly client: CoordinationClient
  /** The `kafka` of `client`, for code that creates its own client. */
  readonly link: MemoryLink
  /** The `runtime` of `client`. */
  readonly process: SimulatedProcess
  /** True for the process that is interrupted, and false for its successor and for all others. */
  readonly isFirst: boolean
  /** Runs a preparation whose requests are neither counted nor cut, because another row cuts them. */
  uncut<T>(work: () => Promise<T>): Promise<T>
  /** Ends the process, as `kill -9` does. */
  kill(): void
}

/** Starts a process that is never cut. It runs until it is killed or the trial ends. */
export type Start = (memberId: string, options?: Partial<ClientOptions>) => Actor

/** The steps of one trial. The harness moves the clock while each runs, so they wait with `pause`, never with `settle`. */
export interface Trial {
  setUp?(start: Start): Promise<unknown>
  /** The first process runs this and is cut. Then its successor runs it, and must succeed. */
  operation(actor: Actor): Promise<unknown>
  /** Runs after the successor has closed its client. It throws if the committed logs are wrong. */
  judge(start: Start): Promise<void> | void
}

export interface Row {
  readonly name: string
  /** Public methods as `Class.method`, and subcommands as `mandate fleet import`. */
  readonly covers: readonly string[]
  /** How long the successor's operation may take, in virtual ms. */
  readonly withinMs: number
  /** Default: `withOrders`. */
  readonly cluster?: ClusterSetup
  /** Options for the clients of all processes. */
  readonly options?: Partial<ClientOptions>
  /** Called for each trial, once `clock` and `cluster` are fresh. Its steps can share variables. */
  trial(): Trial
}
