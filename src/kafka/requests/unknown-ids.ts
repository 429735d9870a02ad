/**
 * Tells an unknown transactional id from a failure, where DescribeTransactions returns UNKNOWN_SERVER_ERROR for both.
 *
 * The id is unknown only if the broker's list of all its ids lacks it, and the broker then gives that code again. The
 * second response is needed because a broker that has ceased to coordinate an id leaves it out of its list too.
 */
import type { Runtime } from '../../base/runtime.js'
import type { Node, TransactionDescription } from './api-table.js'
import { type ChannelName, type ClusterConnection, RequestFailure, type RequestOptions } from './connection.js'
import { dispositionOf, mayMeanUnknownId, unknownIdCode } from './error-table.js'

export interface DescribedIds {
  readonly transactions: readonly TransactionDescription[]
  /** Monotonic ms at which DescribeTransactions was sent again, if it was. */
  readonly repeatedAt?: number
}

/** The response of `node` with Kafka's code for each id that is proven unknown. Without a proof the failure stays. */
export async function settleUnknownIds(
  { connection, runtime }: { readonly connection: ClusterConnection; readonly runtime: Runtime },
  node: Node,
  channel: ChannelName,
  { transactions }: DescribedIds,
  options: RequestOptions,
): Promise<DescribedIds> {
  const doubted = transactions.filter(({ errorCode }) => mayMeanUnknownId(errorCode))
  if (doubted.length === 0) return { transactions }
  try {
    const listing = { api: 'ListTransactions', states: [], longerThanMs: -1 } as const
    const listed = await connection.request(node, channel, listing, options)
    if (dispositionOf('ListTransactions', listed.errorCode) !== 'ok') return { transactions }
    const unlisted = new Set(doubted.map(({ transactionalId }) => transactionalId))
    for (const { transactionalId } of listed.transactions) unlisted.delete(transactionalId)
    if (unlisted.size === 0) return { transactions }
    const repeatedAt = runtime.monotonicNow()
    const request = { api: 'DescribeTransactions', transactionalIds: [...unlisted] } as const
    const again = await connection.request(node, channel, request, options)
    return {
      repeatedAt,
      transactions: [
        ...transactions.filter(({ transactionalId }) => !unlisted.has(transactionalId)),
        ...again.transactions.map((one) =>
          mayMeanUnknownId(one.errorCode) ? { ...one, errorCode: unknownIdCode } : one,
        ),
      ],
    }
  } catch (error) {
    if (error instanceof RequestFailure) return { transactions }
    throw error
  }
}
