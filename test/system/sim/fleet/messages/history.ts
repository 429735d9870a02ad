/** The history of sends and receives, which the checkers compare with the logs. */
import type { Vice } from '../vices.js'

/** The body of a message. `bad` throws until it is discarded, and `quiet` changes and sends nothing. */
export interface Letter {
  /** Its place in the history. So the letters of one sender are numbered in the order of their sending. */
  readonly number: number
  readonly kind: 'plain' | 'quiet' | 'bad'
  /** `receive` throws before this true wall time. */
  readonly failsUntil: number
  /** `receive` awaits for this long. */
  readonly pauseMs: number
}

/** A call of `message`. */
export interface SentLetter extends Letter {
  readonly sender: string
  readonly entity: string
  readonly afterMs: number
  /** The value of a record that the same write sends to the topic of effects. */
  readonly cause: string
  /** How often that write sends the record of the message. */
  readonly copies: number
  readonly vice?: Vice | undefined
  /** So many calls of `receive`, from the first on, have the vice. */
  readonly viceCalls?: number
  /** `receive` sends a record to this topic, which may not exist yet. */
  readonly lateTopic?: string
}

/** A call of `receive`. */
export interface Receive {
  readonly letter: number
  readonly entity: string
  readonly attempt: number
  /** True wall times. */
  readonly at: number
  endedAt?: number
  /** It threw an error of its own. */
  hasThrown: boolean
}

export interface MessageHistory {
  readonly letters: SentLetter[]
  readonly receives: Receive[]
  /** The calls of `send` by a leader or a shard. */
  readonly feeds: { outcome: 'unknown' | 'acked' | 'refused' }[]
  /** The true wall times at which a broker may have refused the records of updates. */
  readonly refusals: number[]
  /** The keys of the messages whose discard was requested. */
  readonly discards: Set<string>
  /** Where watermarks lie that name another topic. */
  readonly foreignWatermarks: { readonly partition: number; readonly offset: bigint }[]
}

export const causeOfReceive = (number: number): string => `receive ${number}`
export const causeOfFeed = (number: number): string => `feed ${number}`
