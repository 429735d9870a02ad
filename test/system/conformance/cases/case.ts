/** One sentence of the contract: what a cluster does, whichever it is. */
import type { ContractClient } from '../client.js'
import type { TargetFacts } from '../target.js'

export interface ContractCase {
  /** Said of the cluster. */
  readonly name: string
  /** Where the case can be staged; default everywhere. */
  readonly where?: (facts: TargetFacts) => boolean
  /** Names topics, ids and groups freshly: the cluster is everybody's. */
  readonly body: (client: ContractClient) => Promise<void>
}

export const hasThreeBrokers = ({ brokers }: TargetFacts): boolean => brokers === 3

/** A Kafka before the version that is named; the cluster in memory is never that old. */
export const isBefore = ({ kafka }: TargetFacts, version: number): boolean => kafka !== undefined && kafka < version

/** Whether a broker asks the coordinator if a transactional Produce belongs to an open transaction (KIP-890). */
export const verifiesRecords = (facts: TargetFacts): boolean => !isBefore(facts, 3.6)

/** The same for a TxnOffsetCommit. */
export const verifiesOffsets = (facts: TargetFacts): boolean => !isBefore(facts, 3.7)
