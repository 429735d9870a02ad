/** Names the open transactions that stall a reader, as far as this client has permission to describe them. */

import type { TransactionDescription } from '../connection.js'
import { type Asked, Survey } from '../survey.js'
import type { TransactionDependencies } from '../transaction.js'
import { oneRequest, patienceMs } from './source.js'

export class OldTransactions {
  readonly #cluster: TransactionDependencies
  #listing: Promise<readonly TransactionDescription[]> | undefined

  constructor(cluster: TransactionDependencies) {
    this.#cluster = cluster
  }

  /** Returns a sentence for a warning that lists long-open transactions in the partition or topic. Never rejects. */
  async name(topic: string, partition?: number): Promise<string> {
    this.#listing ??= this.#list()
      .catch(() => [])
      .finally(() => {
        this.#listing = undefined
      })
    const found = (await this.#listing)
      .filter(({ topics }) =>
        topics.some((one) => one.topic === topic && (partition === undefined || one.partitions.includes(partition))),
      )
      .map(({ transactionalId, timeoutMs }) => `'${transactionalId}' (timeout ${timeoutMs} ms)`)
    return found.length === 0
      ? '`kafka-transactions.sh list` shows the open transactions.'
      : `Open in ${topic}: ${found.join(', ')}.`
  }

  async #list(): Promise<readonly TransactionDescription[]> {
    const survey = new Survey(this.#cluster)
    const deadline = oneRequest(this.#cluster)
    const brokers = answersIn([await survey.metadata([], deadline)]).flatMap((answer) => answer.brokers)
    const ids = await Promise.all(brokers.map((node) => survey.unfinishedTransactions(node, patienceMs / 2, deadline)))
    return answersIn((await survey.transactions(answersIn(ids).flat(), deadline)).values())
  }
}

function answersIn<T>(asked: Iterable<Asked<T>>): readonly T[] {
  return [...asked].flatMap((one) => (one.kind === 'answered' ? [one.value] : []))
}
