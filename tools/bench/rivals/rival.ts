/** What the benchmark asks of a way to elect a leader. Each file beside this one adapts one such way. */
import type { Bench } from '../measure.js'

/** A member: a connected client that takes part in elections. */
export interface Rival {
  /** Resolves when this member leads the role. */
  campaign(role: string): Promise<Term>
  close(): Promise<void>
}

/** The time for which a member leads a role. */
export interface Term {
  /** What the rival offers to ask before a write. It asks no server. */
  isLeading(): boolean
  /** Resolves when the store has accepted the write, and rejects when it has refused it. */
  write(value: Buffer): Promise<unknown>
  resign(): Promise<unknown>
}

/** How a leader's process can end by itself. */
export type Ending = 'resignation' | 'exception' | 'rejection' | 'exit'

export interface RivalOptions {
  /** `host:port` of the rival's server. Those that use Kafka find its brokers in `bench`. */
  readonly address: string
  /** The name of this member. */
  readonly member: string
  /** How long a leader that is silent stays the leader. */
  readonly leaseMs: number
  readonly bench: Bench
}

export type OpenRival = (options: RivalOptions) => Promise<Rival>
