/** An import on real Kafka is killed halfway. Neither release 0.4.0 nor this version serves its topic until a rerun. */
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { endRunningAfterEach, mandate, startMandate } from '../../cli/mandate.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { committedRecords, guardedTopic } from '../../support/live-member.js'
import { silentLogger } from '../../support/logger.js'
import { messagesRelease } from './older-build.js'
import { prepareServices, Service } from './service.js'

const patient = { timeout: 120_000, interval: 100 }
const labels = ['m0', 'm1', 'm2', 'm3']
/** The import's first transaction takes only one such message. */
const padding = 'x'.repeat(900_000)

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('an import beside release 0.4.0', kind, (cluster) => {
    beforeAll(() => prepareServices(messagesRelease))
    endRunningAfterEach()

    test('is refused while it is unfinished, and doubles nothing after kill -9', async (context) => {
      const brokers = cluster().bootstrap
      await using client = new CoordinationClient({ kafka: kafkaAt(brokers), logger: silentLogger })
      const durable = { initial: () => ({ balance: 100 }), partitions: 1 }
      const sourceName = freshName('source')
      const source = new Fleet({ client, name: sourceName, placement: 'partition', durable })
      await source.join()
      await using ann = await source.open('ann')
      await ann.update((state) => --state.balance, { id: 'paid' })
      for (const label of labels) await ann.send(source.message('bob', { to: 'bob', amount: 1, label, padding }))
      let input = ''
      const write = async (text: string): Promise<void> => {
        input += text
      }
      await exportFleet(internalsOf(client), sourceName, { isLive: false, timeoutMs: patient.timeout, write })

      const setup = { brokers, leaseMs: 12_000, fleet: freshName('copy'), output: await guardedTopic(brokers) }
      const name = `${setup.fleet}-bank`
      const released = await Service.start(messagesRelease, { ...setup, memberId: freshName('pod') }, context)
      const words = ['fleet', 'import', name, '--state-partitions', '2', '-b']
      const proxy = await startFrameProxy(brokers)
      context.onTestFinished(() => proxy.close())
      const written = proxy.rule({ api: 'Produce', when: (one) => one.mentions('"label":"m2"') }, { do: 'holdAnswer' })
      const first = startMandate([...words, proxy.bootstrap.join()], { input })
      await (await written.hit()).responded
      first.process.kill('SIGKILL')
      expect(await first.finished).toMatchObject({ signal: 'SIGKILL' })

      await expect(released.call('work', 'joinBank', true)).rejects.toMatchObject({
        code: 'TOPIC',
        setting: '/partitions',
      })
      const current = new Fleet({ client, name, placement: 'partition', durable })
      await expect(current.join()).rejects.toThrow('holds an unfinished import')

      expect(await mandate([...words, brokers.join()], { input })).toMatchObject({ code: 0 })
      await released.call('work', 'joinBank', true)
      const booked = async () => (await committedRecords(brokers, setup.output)).map(({ value }) => String(value))
      await vi.waitFor(
        async () => expect(await booked()).toEqual(labels.map((one) => `${one} by ${released.memberId}`)),
        patient,
      )
      const credit = { to: 'bob', amount: 50, label: 'again' }
      expect(await released.call('work', 'pay', 'ann', credit, { id: 'paid' }), 'the stored result of the id').toBe(99)
      await released.end()
    })
  })
})
