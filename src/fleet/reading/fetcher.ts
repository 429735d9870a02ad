/** Fetches each partition from its current leader into a feed (buffer). Resets offsets that have left the log. */
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import type { Channel, CommittedPartition, Node } from '../../cluster/connection.js'
import { dispositionOf } from '../../cluster/error-table.js'
import { checkAnswer, checkRetriable } from '../../cluster/failures.js'
import { readingOf } from '../../cluster/read/at-leader.js'
import { backoffMs } from '../../cluster/retry.js'
import { BrokerPoll } from './broker-poll.js'
import type { Feed } from './feed.js'
import type { OldTransactions } from './old-transactions.js'
import { leaderOf, nameOf, offsetAt, unavailable } from './source.js'
import type { Cause } from './stalls.js'

/** Called with an explanation when a feed's offset is reset to `to`. */
type OnJump = (text: string, to: bigint) => void

export class Fetcher {
  readonly #services: Services
  readonly #channel: Channel
  readonly #transactions: OldTransactions
  readonly #polls = new Map<string, BrokerPoll>()

  constructor(services: Services, channel: Channel, transactions: OldTransactions) {
    this.#services = services
    this.#channel = channel
    this.#transactions = transactions
  }

  /** Fills the feed until its source's signal aborts or a permanent error occurs. `take` then throws that error. */
  follow(feed: Feed, onJump: OnJump): void {
    this.#follow(feed, onJump).catch((error: unknown) => feed.fail(error))
  }

  async #follow(feed: Feed, onJump: OnJump): Promise<never> {
    const { metadata, runtime } = this.#services
    const { source } = feed
    let topicId = this.#topicIdOf(feed)
    let refusal: CommittedPartition | undefined
    for (let attempt = 0; ; attempt++) {
      const { node, leaderEpoch } = await leaderOf(this.#services, source)
      const isNewTopic = topicId !== undefined && topicId !== this.#topicIdOf(feed)
      topicId = this.#topicIdOf(feed)
      if (isNewTopic || refusal !== undefined) await this.#jump(feed, isNewTopic ? 'new topic' : refusal, onJump)
      try {
        refusal = await this.#pollAt(node).fill(feed, leaderEpoch, (answer) => {
          attempt = 0
          source.noteStall(this.#openTransactionIn(answer, feed))
        })
        const isOutOfRange = dispositionOf('Fetch', refusal.errorCode) === 're-read'
        if (!isOutOfRange) checkAnswer('Fetch', refusal.errorCode, readingOf(source))
      } catch (error) {
        checkRetriable(error, readingOf(source))
        refusal = undefined
      }
      source.noteStall(unavailable(source))
      metadata.forget(source.topic, source.partition)
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }

  /** Resets the feed's offset if it is no longer in the log, without skipping any record that still exists. */
  async #jump(feed: Feed, cause: CommittedPartition | 'new topic' | undefined, onJump: OnJump): Promise<void> {
    const { offset } = feed.fetchFrom
    const start = await offsetAt(this.#services, feed.source, 'earliest')
    const end = await offsetAt(this.#services, feed.source, 'latest')
    const jump = (to: bigint, why: string): void => {
      const range = `the log runs from ${start} to ${end}`
      onJump(`offset ${offset} of ${nameOf(feed.source)} is gone, ${range}: ${why}`, to)
      feed.moveTo(to)
    }
    const cutAt = cause === 'new topic' ? undefined : cause?.divergingEpoch?.endOffset
    if (cause === 'new topic') jump(start, 'the topic was made again')
    else if (offset < start) jump(start, `${start - offset} records were removed before they were read`)
    else if (cutAt !== undefined && cutAt < offset) jump(cutAt, 'a new leader lacks records that were read')
    else if (offset > end) jump(start, 'the topic was made again, or has lost its end')
    else feed.moveTo(offset)
  }

  #openTransactionIn(
    { lastStableOffset, highWatermark }: CommittedPartition,
    { fetchFrom, isFull, source }: Feed,
  ): Cause | undefined {
    // A reader is stalled if it has reached an open transaction. A full feed is never reported: it stops fetching, so
    // no later answer would clear the report when the transaction ends.
    if (isFull || fetchFrom.offset < lastStableOffset || lastStableOffset >= highWatermark) return undefined
    return {
      reason: 'open-transaction',
      text: `a transaction is open at offset ${lastStableOffset} of ${nameOf(source)}`,
      inquire: () => this.#transactions.name(source.topic, source.partition),
    }
  }

  #topicIdOf({ source }: Feed): string | undefined {
    const found = this.#services.metadata.latestLookup(source.topic)?.found
    return found === 'absent' ? undefined : found?.topicId
  }

  #pollAt(node: Node): BrokerPoll {
    const key = `${node.id} ${node.host} ${node.port}`
    const poll = this.#polls.get(key) ?? new BrokerPoll(this.#services, node, this.#channel)
    this.#polls.set(key, poll)
    return poll
  }
}
