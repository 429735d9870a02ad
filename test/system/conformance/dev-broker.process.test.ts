/** The contract on the dev broker, through kafkajs's sockets. */
import { afterAll, beforeAll, describe } from 'vitest'
import { testContract } from './contract.js'
import type { Target } from './target.js'
import { devBrokerKinds } from './targets.js'

describe.each(devBrokerKinds)('$name', ({ facts, start }) => {
  let target: Target
  beforeAll(async () => {
    target = await start()
  })
  afterAll(() => target.close())
  testContract(facts, () => target)
})
