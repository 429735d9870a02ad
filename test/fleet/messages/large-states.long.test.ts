/** A backlog of timers whose states together exceed the member's heap. It writes 1.2 GB to the broker. */
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../support/child.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'

for (const { name: kindName, kind } of kinds().slice(0, 1)) {
  describeWithKafka(`6,000 states of 100 kB, on ${kindName}`, kind, (cluster) => {
    test('receive their due timers in a heap of 400 MB', async () => {
      const names = { topic: freshName('coordination'), name: freshName('large') }
      const setup = JSON.stringify({ brokers: cluster().bootstrap, ...names, entities: 6_000, bytes: 100_000 })
      const child = Child.start('test/fleet/programs/large-states.js', {
        arguments: [setup],
        nodeArguments: ['--max-old-space-size=400'],
      })
      onTestFinished(async () => void (await child.kill()))
      await child.next('received', 500_000)
      expect(await child.ended).toEqual({ code: 0, signal: null })
    })
  })
}
