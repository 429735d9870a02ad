/**
 * The contract of a cluster as `src/kafka/requests` sees it: one suite for the cluster in memory, the dev broker and real Kafka.
 *
 * Where real Kafka and the model differ the model is wrong, or the difference is a deliberate one of `differences.ts`. Where versions
 * of Kafka differ the case says so.
 */
import { expect, test } from 'vitest'
import { ageCases } from './cases/ages.js'
import type { ContractCase } from './cases/case.js'
import { clusterCases } from './cases/clusters.js'
import { bumpCases } from './cases/epoch-bumps.js'
import { fencingCases } from './cases/fencing.js'
import { groupCases } from './cases/groups.js'
import { guardedSendCases } from './cases/guarded-sends.js'
import { logCases } from './cases/logs.js'
import { refusalCases } from './cases/refusals.js'
import { sequenceCases } from './cases/sequences.js'
import { severalBrokersCases } from './cases/several-brokers.js'
import { transactionCases } from './cases/transactions.js'
import { ContractClient } from './client.js'
import { differences } from './differences.js'
import type { Target, TargetFacts } from './target.js'

const contract: readonly ContractCase[] = [
  ...clusterCases,
  ...bumpCases,
  ...fencingCases,
  ...transactionCases,
  ...ageCases,
  ...groupCases,
  ...sequenceCases,
  ...logCases,
  ...refusalCases,
  ...severalBrokersCases,
  ...guardedSendCases,
]

/** A test for each case that can be staged on a cluster of `facts`; `target` is asked within tests only. */
export function testContract(facts: TargetFacts, target: () => Target): void {
  for (const { name, where, body } of contract) {
    if (where !== undefined && !where(facts)) continue
    test(name, () => {
      const running = target()
      return running.run(() => body(new ContractClient(running)))
    })
  }
  for (const { name, shown } of differences) {
    if (shown === undefined || shown.where?.(facts) === false) continue
    test(`difference: ${name}`, () => {
      const running = target()
      const expected = facts.kafka === undefined ? shown.model : shown.kafka
      return running.run(async () => expect(await shown.ask(new ContractClient(running))).toEqual(expected))
    })
  }
}
