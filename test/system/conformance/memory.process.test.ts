/** The contract on the cluster in memory, by the seam. */
import { afterAll, beforeAll, describe } from 'vitest'
import { testContract } from './contract.js'
import type { Target } from './target.js'
import { memoryKinds } from './targets.js'

describe.each(memoryKinds)('$name', ({ facts, start }) => {
  let target: Target
  beforeAll(async () => {
    target = await start()
  })
  afterAll(() => target.close())
  testContract(facts, () => target)
})
