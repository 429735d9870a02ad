/** Erased bytes leave the segment files of an idle partition, by Kafka's own cleaner and with shortened times. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { forgetOutcome, requestForget } from '../../../src/fleet/operate/forget.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { CoordinationClient } from '../../../src/index.js'
import { describeWithDisk } from '../../consumer/disk-suites.js'
import { quickCleaner } from '../../consumer/generated-logs.js'
import { tell } from '../../support/form.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { configureTopics, makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const secret = 'erika@example.org'
// No partition is ever dirtier than 1, so this stands for one whose dirty part is tiny.
const withoutLag = { 'segment.ms': '3000', 'min.cleanable.dirty.ratio': '1', 'file.delete.delay.ms': '100' }
const shortened = { ...withoutLag, 'max.compaction.lag.ms': '8000' }
const longWait = { timeout: 120_000, interval: 100 }

describeWithDisk('erasure', quickCleaner, (cluster, folder) => {
  /** It throws if the cleaner renames a file meanwhile. */
  const holds = (topic: string, text = secret): boolean => {
    const partition = join(folder, `${topic}-0`)
    return readdirSync(partition).some(
      (file) => file.includes('.log') && readFileSync(join(partition, file)).includes(text),
    )
  }
  const untilGone = (topic: string) => vi.waitFor(() => expect(holds(topic), topic).toBe(false), longWait)

  test('Kafka needs both a later append and max.compaction.lag.ms, and then removes aborted records too', async () => {
    const { bootstrap } = cluster()
    const settings = { idle: shortened, 'no-lag': withoutLag, both: shortened }
    const topics = Object.entries(settings).map(([topic, own]) => {
      const configEntries = Object.entries({
        ...own,
        'cleanup.policy': 'compact',
        'message.timestamp.type': 'LogAppendTime',
      })
      return { topic, numPartitions: 1, configEntries: configEntries.map(([name, value]) => ({ name, value })) }
    })
    await makeTopics(bootstrap, topics)
    await using client = new CoordinationClient({ kafka: kafkaAt(bootstrap), logger: silentLogger })
    const leader = await client.acquire('writer')
    const records = (key: string, value: string | null, names = Object.keys(settings)) =>
      names.map((topic) => ({ topic, messages: [{ key, value }] }))
    await leader.send(records('erika', secret))
    const aborted = leader.transact(async (transaction) => {
      await transaction.send(records('other', `aborted ${secret}`))
      await vi.waitFor(() => expect(holds('both', 'aborted')).toBe(true), longWait)
      throw new Error('Aborted')
    })
    await expect(aborted).rejects.toThrow('Aborted')
    await leader.send(records('erika', null))
    await vi.waitFor(
      async () => {
        await leader.send(records('later', null, ['no-lag', 'both']))
        expect(holds('both')).toBe(false)
      },
      { ...longWait, interval: 1_000 },
    )
    expect([holds('idle'), holds('no-lag')]).toEqual([true, true])
  }, 180_000)

  test('the bytes of each kind of entity leave after each way of forgetting, also if the owner has gone', async () => {
    const kafka = kafkaAt(cluster().bootstrap)
    const everyPair = ['state', 'received', 'timer'].flatMap((kind) =>
      ['call', 'turn', 'request'].map((way) => ({ kind, way })),
    )
    const cases = [...everyPair, { kind: 'claimed', way: 'call' }, { kind: 'state', way: 'replaced' }]
    const erasures = cases.map(async ({ kind, way }) => {
      const name = `${kind}-${way}`
      const topic = `__coordination_fleet-${name}`
      const joinAs = async (memberId: string) => {
        const client = new CoordinationClient({ runtime: unmeasuredRuntime, kafka, memberId, logger: silentLogger })
        onTestFinished(() => client.close())
        const receiver = kind === 'received' && { receive: () => undefined }
        const durable = { initial: () => ({ mail: '' }), partitions: 1, ...receiver }
        const fleet = new Fleet({ client, name, durable, ...(kind !== 'claimed' && { placement: 'partition' }) })
        await fleet.join()
        return { client, fleet }
      }
      const { client, fleet } = await joinAs('first')
      const erika = await fleet.open('erika')
      const later = { afterMs: 3_600_000 }
      if (kind === 'received') {
        await erika.send(fleet.message('erika', secret))
        // The watermark that follows a receipt is the partition's last write. It could end the segment by chance.
        await vi.waitFor(() => expect(holds(topic, '/received')).toBe(true), longWait)
      } else if (kind === 'timer') await erika.update((_, turn) => turn.setTimer('remind', secret, later))
      else {
        await erika.update(
          (state, turn) => {
            state.mail = secret
            if (kind !== 'claimed') turn.setTimer('remind', secret, later)
            if (way === 'request') turn.send(fleet.message('erika', secret, later))
            return secret
          },
          { id: 'first' },
        )
      }
      await vi.waitFor(() => expect(holds(topic)).toBe(true), longWait)
      await configureTopics(kafka, [topic], shortened)
      if (way === 'turn') await erika.update((_, turn) => turn.forget())
      else if (way === 'request') {
        const wanted = { entity: parseEntityName(parseFleetName(name), 'erika'), withMessages: true }
        const asked = await requestForget(internalsOf(client), parseFleetName(name), wanted, {})
        const outcome = await forgetOutcome(client, asked, AbortSignal.timeout(longWait.timeout))
        expect(outcome).toBe(kind === 'received' ? 'absent' : 'erased')
      } else await fleet.forget('erika')
      const erasedAt = performance.now()
      if (way === 'replaced') await client.close().then(() => joinAs('second'))
      await untilGone(topic)
      tell(
        `${name}: the bytes left after ${Math.round(performance.now() - erasedAt)} ms; the name stays: ${holds(topic, 'erika')}`,
      )
    })
    await Promise.all(erasures)
  }, 300_000)
})
