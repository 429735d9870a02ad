/** The parts of one producer, which its queue, its group commits and its `transact` callbacks share. */
import type { Services } from '../services/services.js'
import type { CallMaker } from './call-maker.js'
import type { ParkedCalls } from './parked-calls.js'
import type { TermView } from './term-view.js'
import type { TopicWaits } from './topic-waits.js'
import type { TransactionSize } from './transaction-size.js'
import type { Transactions } from './transactions.js'

export interface ProducerParts {
  readonly services: Services
  readonly term: TermView
  readonly calls: CallMaker
  readonly topics: TopicWaits
  readonly parked: ParkedCalls
  readonly size: TransactionSize
  readonly transactions: Transactions
}
