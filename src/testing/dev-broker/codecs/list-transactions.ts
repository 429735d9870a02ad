/** ListTransactions 0 and 1: the transactions that this broker coordinates, by state and from version 1 on by age (KIP-664, KIP-994). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'

export interface ListTransactionsQuestion {
  readonly states: readonly string[]
  /** Empty = of all. */
  readonly producerIds: readonly bigint[]
  readonly longerThanMs: number
}

const ofAnyAge = -1n

export const listTransactions: ServerCodec<ListTransactionsQuestion, ServedResponse<'ListTransactions'>> = {
  name: 'ListTransactions',
  apiKey: 66,
  minVersion: 0,
  maxVersion: 1,
  flexibleFrom: 0,
  decodeRequest: (fields, version) => {
    const states = fields.array((state) => state.string())
    const producerIds = fields.array((id) => id.int64())
    const longerThanMs = Number(version >= 1 ? fields.int64() : ofAnyAge)
    return { states, producerIds, longerThanMs }
  },
  async serve({ states, producerIds, longerThanMs }, { ask }) {
    const request: ServedRequest<'ListTransactions'> = { api: 'ListTransactions', states, longerThanMs }
    const { errorCode, transactions } = await ask<'ListTransactions'>(request)
    const isAsked = (id: bigint): boolean => producerIds.length === 0 || producerIds.includes(id)
    return { errorCode, transactions: transactions.filter(({ producerId }) => isAsked(producerId)) }
  },
  encodeResponse: (fields, { errorCode, transactions }) => {
    fields.int32(noThrottle).int16(errorCode)
    fields.array([], () => {}) // States that are unknown.
    fields.array(transactions, (writer, { transactionalId, producerId, state }) => {
      writer.string(transactionalId).int64(producerId).string(state).end()
    })
  },
}
