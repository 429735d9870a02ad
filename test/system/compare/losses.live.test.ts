/** Two programs that lose records on 3.0 with good health, on real Kafka. The raw log is the judge. */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import * as fleet from '../../../src/fleet/index.js'
import * as mandate from '../../../src/index.js'
import { Pipeline } from '../../fleet/shards/pipeline.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { numbers } from '../../support/input-topic.js'
import { describeOnBothVersions, freshName } from '../../support/kafka-suites.js'
import { committedRecords, guardedTopic, oneRecord, valuesOf } from '../../support/live-member.js'
import { silentLogger } from '../../support/logger.js'
import { lastRelease, olderPackage } from '../interop/older-build.js'
import { type Build, loadBuild } from './builds.js'

type Library = Pick<Build, 'mandate' | 'fleet'>

const libraries: Record<string, () => Promise<Library>> = {
  'this build': async () => ({ mandate, fleet }),
  '3.0': async () => {
    const release = { ...lastRelease, commit: '12fc580ce93e4d308debda423473fa5267f63c79' }
    return await loadBuild(join(await olderPackage(release), 'dist'))
  },
}

const clientOf = (library: Library, brokers: readonly string[]): mandate.CoordinationClient =>
  new library.mandate.CoordinationClient({ kafka: { brokers }, logger: silentLogger })

describeOnBothVersions('a silent loss', (cluster) => {
  describe.each(Object.entries(libraries))('on %s', (name, load) => {
    function judge(values: readonly string[], total: number): void {
      tell(`${name}: ${values.length} of ${total}`)
      if (name === '3.0') expect(values.length).toBeLessThan(total)
      else expect(values).toEqual(numbers(total))
    }

    test("of a shard that gives its batch's offsets to each send, while one call in 50 throws", async () => {
      const library = await load()
      await using pipeline = await Pipeline.open(cluster().bootstrap, 1)
      const { input, output, groupId } = pipeline
      await pipeline.write(numbers(300))
      const client = clientOf(library, cluster().bootstrap)
      let calls = 0
      const led = new library.fleet.Fleet({ client, name: groupId }).lead('set', 1, async (shard) => {
        for await (const { messages, offsets } of shard.read(input, { groupId, from: 'earliest' })) {
          for (const { value } of messages) {
            await delay(5)
            if (++calls % 50 === 0) throw new Error('503')
            await shard.send({ topic: output, messages: [{ value }] }, { offsets })
          }
        }
      })
      try {
        await eventually(() => pipeline.hasNoLag())
      } finally {
        await client.close()
      }
      await led
      judge(await pipeline.copied(), 300)
    })

    test('of a listener in a stall, beside a gauge that reads lastNote', async () => {
      const { bootstrap } = cluster()
      const [library, topic, proxy] = await Promise.all([load(), guardedTopic(bootstrap), startFrameProxy(bootstrap)])
      const client = clientOf(library, proxy.bootstrap)
      let stall: { remove(): void } | undefined
      const listen = async (leadership: mandate.Leadership): Promise<void> => {
        let readings = 0
        const gauge = setInterval(
          () =>
            void leadership.lastNote().then(
              () => readings++,
              () => undefined,
            ),
          100,
        )
        try {
          for (let next = Number((await leadership.lastNote())?.text ?? 0); next < 12; next++) {
            const match = { api: 'AddPartitionsToTxn', times: Infinity } as const
            if (next === 3) stall ??= proxy.rule({ ...match, when: (one) => one.mentions(topic) }, { do: 'cutAnswer' })
            await leadership
              .send(oneRecord(topic, String(next)), { note: String(next + 1) })
              .catch(() => stall?.remove())
            // The source is quiet until the gauge has had its turn.
            const before = readings
            await eventually(() => readings > before || leadership.signal.aborted)
            leadership.signal.throwIfAborted()
          }
          await leadership.resign()
        } finally {
          clearInterval(gauge)
        }
      }
      try {
        await client.lead(freshName('listener'), listen)
      } finally {
        await client.close()
        await proxy.close()
      }
      judge(valuesOf(await committedRecords(bootstrap, topic)), 12)
    })
  })
})
