/** Names the open transactions that stall a reader, as far as this client has permission to describe them. */

import { wallNow } from '../../base/runtime.js'
import type { TransactionDescription } from '../../kafka/requests/api-table.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { stallMs } from '../../kafka/requests/source.js'
import { type Asked, Survey } from '../../kafka/requests/survey.js'

interface Listing {
  readonly transactions: readonly TransactionDescription[]
  /** Why a broker does not list its transactions. */
  readonly unserved?: string | undefined
}

export class OldTransactions {
  readonly #cluster: Cluster
  #listing: Promise<Listing> | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns a sentence for a warning that lists long-open transactions in the partition or topic. Never rejects. */
  async name(topic: string, partition?: number): Promise<string> {
    this.#listing ??= this.#list()
      .catch(() => ({ transactions: [] }))
      .finally(() => {
        this.#listing = undefined
      })
    const { transactions, unserved } = await this.#listing
    const found = transactions
      .filter(({ topics }) =>
        topics.some((one) => one.topic === topic && (partition === undefined || one.partitions.includes(partition))),
      )
      .map(({ transactionalId, timeoutMs }) => `'${transactionalId}' (timeout ${timeoutMs} ms)`)
    if (found.length > 0) return `Open in ${topic}: ${found.join(', ')}.`
    return unserved === undefined
      ? '`kafka-transactions.sh list` shows the open transactions.'
      : `The open transactions could not be listed: ${unserved}.`
  }

  async #list(): Promise<Listing> {
    let unserved: string | undefined
    const survey = new Survey(this.#cluster, (reason) => {
      unserved = reason
    })
    const oldMs = stallMs / 2
    const deadline = this.#cluster.deadline(1)
    const brokers = responsesIn([await survey.metadata([], deadline)]).flatMap((response) => response.brokers)
    const ids = await Promise.all(brokers.map((node) => survey.unfinishedTransactions(node, oldMs, deadline)))
    const described = responsesIn((await survey.transactions(responsesIn(ids).flat(), deadline)).values())
    const begunBy = wallNow(this.#cluster.runtime) - BigInt(oldMs)
    // The clock of this process may differ from a broker's, so it judges only where the brokers cannot.
    const filters = await Promise.all(brokers.map((node) => survey.filtersByAge(node, deadline)))
    const isOld = ({ startTimeMs }: TransactionDescription): boolean => startTimeMs <= begunBy
    return { transactions: filters.includes(false) ? described.filter(isOld) : described, unserved }
  }
}

function responsesIn<T>(asked: Iterable<Asked<T>>): readonly T[] {
  return [...asked].flatMap((one) => (one.kind === 'responded' ? [one.value] : []))
}
