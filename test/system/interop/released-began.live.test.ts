/**
 * The start of a term beside release 0.9.0, which stores it in a header, and 0.8.0, which neither writes nor reads that.
 * Kafka's own cleaner compacts the log.
 */
import { beforeAll, expect, test, vi } from 'vitest'
import { CoordinationClient, type Leadership } from '../../../src/index.js'
import { describeWithDisk } from '../../consumer/disk-suites.js'
import { quickCleaner } from '../../consumer/generated-logs.js'
import { compiledProgram } from '../../support/child.js'
import { makeTopic } from '../../support/hand-writer.js'
import { freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { buildOlder, olderPath, reasonsRelease, termStartRelease } from './older-build.js'

const current = { CoordinationClient }
const released = { ...current }
const withHeader = { ...current }
const patience = { timeout: 120_000, interval: 200 }

beforeAll(async () => {
  for (const [build, release] of [[released, reasonsRelease] as const, [withHeader, termStartRelease] as const]) {
    await buildOlder(release)
    Object.assign(build, await import(compiledProgram(olderPath(release, 'src/index.js'))))
  }
})

describeWithDisk('the start of a term beside earlier releases', quickCleaner, (cluster) => {
  async function scene(type: string) {
    const { bootstrap } = cluster()
    // Compaction is off until the test has seen the first record.
    const topic = await makeTopic(kafkaAt(bootstrap), { 'message.timestamp.type': type })
    const log = () => readCommittedLog(bootstrap, topic)
    const clientOf = (build: typeof current) =>
      new build.CoordinationClient({ kafka: kafkaAt(bootstrap), topic, logger: silentLogger })
    const timeOf = async ({ term }: Leadership) => (await log()).find(({ offset }) => offset === term)?.timestamp

    async function compact(leadership: Leadership): Promise<void> {
      const admin = kafkaAt(bootstrap).admin()
      const configs = {
        'cleanup.policy': 'compact',
        'message.timestamp.type': type,
        'segment.ms': '100',
        'min.cleanable.dirty.ratio': '0',
      }
      const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
      await admin.connect()
      await admin.alterConfigs({ validateOnly: false, resources: [{ type: 2, name: topic, configEntries }] })
      await admin.disconnect()
      await vi.waitFor(async () => {
        await leadership.renew()
        expect(await timeOf(leadership)).toBeUndefined()
      }, patience)
    }
    return { role: freshName('began'), log, clientOf, timeOf, compact }
  }

  test.each(['LogAppendTime', 'CreateTime'])(
    'outlives compaction with %s, and 0.8.0 reads the renewals',
    async (type) => {
      const { role, log, clientOf, timeOf, compact } = await scene(type)
      await using leader = clientOf(current)
      const leadership = await leader.acquire(role)
      const { term } = leadership
      const beganAt = await timeOf(leadership)
      expect(beganAt).toBeTypeOf('bigint')
      expect(await leader.describe(role)).toMatchObject({ beganAt })
      await compact(leadership)
      const renewals = (await log()).filter((record) => headerText(record, 'mandate-term') !== undefined)
      expect(new Set(renewals.map((record) => headerText(record, 'mandate-began-at')))).toEqual(new Set([`${beganAt}`]))

      await using late = clientOf(current)
      expect(await late.describe(role)).toMatchObject({ term, beganAt })
      expect(await late.history(role)).toMatchObject([{ term, beganAt, beganExact: true }])

      await using old = clientOf(released)
      expect(await old.describe(role)).toMatchObject({ holder: leader.memberId, term, termExact: true, current: true })
      expect(await old.history(role)).toMatchObject([{ term, beganExact: false }])
      const next = old.acquire(role)
      expect([leader.isLeading(role), late.isLeading(role)]).toEqual([true, false])
      await leadership.resign()
      expect((await next).term).toBeGreaterThan(term)
      expect(leader.isLeading(role)).toBe(false)
    },
  )

  test.each([
    ['0.9.0', 'this build', withHeader, current],
    ['this build', '0.9.0', current, withHeader],
  ])('is stored by %s, and read by %s after compaction', async (_writer, _reader, writing, reading) => {
    const { role, clientOf, timeOf, compact } = await scene('LogAppendTime')
    await using leader = clientOf(writing)
    const leadership = await leader.acquire(role)
    const { term } = leadership
    const beganAt = await timeOf(leadership)
    expect(beganAt).toBeTypeOf('bigint')
    await compact(leadership)

    await using late = clientOf(reading)
    expect(await late.describe(role)).toMatchObject({ term, beganAt })
    expect(await late.history(role)).toMatchObject([{ term, beganAt, beganExact: true }])
  })

  test('is known for a leader of 0.8.0 only to a client that has read its first record', async () => {
    const { role, clientOf, timeOf, compact } = await scene('LogAppendTime')
    await using leader = clientOf(released)
    const leadership = await leader.acquire(role)
    await leadership.renew()
    const beganAt = await timeOf(leadership)
    expect(beganAt).toBeTypeOf('bigint')
    await using early = clientOf(current)
    expect(await early.describe(role)).toMatchObject({ beganAt })
    expect(await early.history(role)).toMatchObject([{ beganAt, beganExact: true }])
    expect(await leader.history(role)).toMatchObject([{ beganAt, beganExact: true }])
    await compact(leadership)

    await using late = clientOf(current)
    const status = await late.describe(role)
    expect(status).toMatchObject({ term: leadership.term, termExact: true })
    expect(status).not.toHaveProperty('beganAt')
    expect(await late.history(role)).toMatchObject([{ term: leadership.term, beganExact: false }])
    expect(await early.describe(role)).toMatchObject({ beganAt })
  })
})
