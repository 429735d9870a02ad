/** The contract on real brokers, through kafkajs's sockets: what the model is held to. Leaders are moved, and a role is wedged for good. */
import { afterAll, beforeAll } from 'vitest'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { testContract } from './contract.js'
import type { Target } from './target.js'
import { kafkaKinds, kafkaTarget } from './targets.js'

for (const { name, facts, kind } of kafkaKinds) {
  describeWithOwnKafka(name, kind, (cluster) => {
    let target: Target
    beforeAll(() => {
      target = kafkaTarget(facts, cluster())
    })
    afterAll(() => target.close())
    testContract(facts, () => target)
  })
}
