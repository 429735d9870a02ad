/** Message watermarks on a real broker. `system/stale-replicas` has the replica that really is stale, which needs three brokers. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { useLiveClients } from '../../support/live.js'
import { committedRecords } from '../../support/live-member.js'
import { storeStoppedMessage } from './stopped.js'

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('a message below the message watermark', kind, (cluster) => {
    const liveClient = useLiveClients(cluster)

    test("stays stopped under each new owner's watermark, while later messages are received", async () => {
      const name = freshName('marks')
      const operator = liveClient()
      await storeStoppedMessage(operator, name)
      const sender = await operator.acquire(freshName('sender'))
      const received: unknown[] = []
      const receive = (_: object, body: unknown): void => void received.push(body)
      for (const [body, cacheBytes] of [undefined, 0].entries()) {
        const client = liveClient()
        const durable = { initial: () => ({}), partitions: 1, receive, cacheBytes }
        const fleet = new Fleet({ client, name, placement: 'partition', durable })
        await fleet.join()
        const [sent] = await sender.send(fleet.message('acme', body))
        await eventually(async () => expect(await fleet.messages('acme')).toMatchObject({ total: 0 }))
        expect(fleet.health().problem).toMatch(/^Stopped messages: 1\./)
        await client.close()
        const records = await committedRecords(cluster().bootstrap, `__coordination_fleet-${name}`)
        const watermark = JSON.parse(String(records.findLast(({ key }) => String(key) === '/received')?.value))
        expect(watermark).toMatchObject({
          offset: expect.toSatisfy((offset) => offset > Number(sent?.offset)),
          except: [],
        })
      }
      expect(received).toEqual([0, 1])
      const { stopped } = await new Fleet({ client: operator, name }).messages('acme')
      expect(stopped).toMatchObject([{ id: 'back', body: 30 }])
    })
  })
})
