/** The first promise of shards, on both transaction versions. */
import { expect, test } from 'vitest'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { Pipeline, underLoad } from './pipeline.js'

for (const { name, kind } of kinds()) {
  describeWithKafka(`shards on ${name}`, kind, (cluster) => {
    test('copy each record once while their member is deposed, and then replaced', async () => {
      await using pipeline = await Pipeline.open(cluster().bootstrap, 4)
      await underLoad(pipeline, async (flows) => {
        const first = pipeline.lead()
        await flows()
        const second = pipeline.lead()
        const deposed = await second.depose(`${pipeline.groupId}/${first.memberId}`, { timeoutMs: 60_000 })
        expect(deposed.token).toBeDefined()
        await flows()
        await first.close()
        await flows()
      })
    })
  })
}
