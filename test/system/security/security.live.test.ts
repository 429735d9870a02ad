/** docs/operations/security.md on a real broker. The cases stand in files of their own, and share one start of it. */

import { afterAll, beforeAll, describe } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import type { KafkaKind } from '../../../tools/brokers/cluster.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { describeUnless } from '../../support/describe-unless.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { makeTopics } from '../../support/topics.js'
import { aclCases } from './acl-cases.js'
import { topics } from './audit.js'
import { logInCases } from './log-in-cases.js'
import { outletCases } from './outlet-cases.js'
import { revocationCases } from './revocation-cases.js'
import { type SecuredBroker, startSecuredBroker } from './secured-broker.js'
import { trustCases } from './trust-cases.js'

describeUnless(findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined, 'security', () => {
  for (const { name, kind } of kinds()) describeWithBrokers(name, () => suite(kind))
})

function suite(kind: KafkaKind): void {
  let broker: SecuredBroker
  beforeAll(async () => {
    broker = await startSecuredBroker(kind)
    await makeTopics(
      broker.bootstrap,
      Object.values(topics).map((topic) => ({ topic, numPartitions: 1 })),
    )
    await using client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), requestTimeoutMs: 30_000 })
    await client.prepareTopic({ fleet: true, notes: true })
    await client.lead('shop', (leadership) =>
      leadership.send({ topic: topics.input, messages: [{ key: 'a', value: 'order' }] }),
    )
  })
  afterAll(() => broker?.stop())

  describe('log-in', () => logInCases(() => broker))
  describe('secrets', () => outletCases(() => broker))
  describe('ACLs', () => aclCases(() => broker))
  describe('revoked ACLs', () => revocationCases(() => broker))
  describe('trust', () => trustCases(() => broker))
}
