/** Warnings of a replica that stays out of sync: when they come, what they say, and that they are few. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { AbsentReplicas } from '../../../src/topics/read/absent-replicas.js'
import { clock, cluster, newClient, useCluster, watchedClient, withOrders } from '../../support/memory.js'

const minuteMs = 60_000
const hourMs = 60 * minuteMs
const replicas = [1, 2, 3]

function partitionWithout(absent: readonly number[], partition = 0) {
  const inSyncReplicas = replicas.filter((broker) => !absent.includes(broker))
  return { errorCode: 0, partition, leaderId: inSyncReplicas[0] ?? -1, leaderEpoch: 0, replicas, inSyncReplicas }
}

/** The warnings of a day, by minute. `absentAt` gives the absent brokers of each partition. */
function warningsOf(retentionMs: number | undefined, absentAt: (minute: number) => readonly (readonly number[])[]) {
  const watch = new AbsentReplicas('t')
  return Array.from({ length: 1_500 }, (_, minute) =>
    watch
      .track(absentAt(minute).map(partitionWithout), retentionMs, minute * minuteMs)
      .map((warning) => ({ minute, ...warning })),
  ).flat()
}
const minutesOf = (warnings: readonly { minute: number }[]): number[] => warnings.map(({ minute }) => minute)

describe('the rules', () => {
  test.each([
    [hourMs, [15, 45, 60]],
    [undefined, [15, 45, 60]],
    [24 * hourMs, [15, 1_080, 1_440]],
    [20 * minuteMs, [5, 15, 20]],
    [Number.POSITIVE_INFINITY, []],
  ])('with a retention of %s ms, a broker that stays away is reported in the minutes %j', (retentionMs, minutes) => {
    expect(minutesOf(warningsOf(retentionMs, () => [[3], [3]]))).toEqual(minutes)
  })

  test('the warnings give the length of the absence, its limit and a link to the docs', () => {
    const [first, , late, back] = warningsOf(hourMs, (minute) => [minute < 70 ? [3] : []])
    expect(first?.message).toMatch(/^Broker 3 .*'t'.* 15 min, and it may have begun earlier.* 1 h.* at most 45 min/)
    expect(late?.message).toContain('longer than 1 h')
    expect(back).toMatchObject({ minute: 70, message: expect.stringMatching(/no longer out.*#bring-a-broker-back$/) })
    expect(warningsOf(undefined, () => [[3]])[0]?.message).toContain('cannot read and assumes to be 1 h')
  })

  test('rolling restarts, and partitions that fall behind in turn, are not reported', () => {
    expect(warningsOf(hourMs, (minute) => [[1 + (Math.floor(minute / 10) % 3)]])).toEqual([])
    expect(warningsOf(hourMs, (minute) => (minute % 20 < 10 ? [[3], []] : [[], [3]]))).toEqual([])
  })

  test('a partition without a leader neither starts nor resets the time that a replica counts as absent', () => {
    expect(warningsOf(hourMs, () => [replicas])).toEqual([])
    expect(minutesOf(warningsOf(hourMs, (minute) => [minute === 10 ? replicas : [3]]))).toEqual([15, 45, 60])
  })

  test('a replica absent for the whole retention is reported, even if it rejoins other partitions', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = seededRandom(seed)
      const from = Math.floor(1_000 * random())
      const warnings = warningsOf(hourMs, (minute) => [minute >= from ? [3] : [], random() < 0.5 ? [3] : []])
      expect(warnings, `seed ${seed}`).toHaveLength(3)
      expect(warnings[2]?.minute, `seed ${seed}`).toBe(from + 60)
    }
  })
})

describe('a client', () => {
  useCluster({ ...withOrders, brokers: 3 })

  test('warns of a stopped broker for the topic that it tails, and `verify` says how long it may be away', async () => {
    const { client, warnings } = watchedClient({ partitions: 1, leaseMs: 900_000 })
    await clock.settle(client.acquire('role'))
    cluster.stopBroker(3)
    const told = (): readonly string[] => warnings.filter((message) => message.startsWith('Broker 3 is out of sync'))
    await clock.advance(14 * minuteMs)
    expect(told()).toEqual([])
    await clock.advance(2 * minuteMs)
    expect(told()).toEqual([expect.stringContaining("'__coordination_state'")])
    const findings = await clock.settle(client.verify())
    expect(findings).toContainEqual(
      expect.objectContaining({
        code: 'partition-unavailable',
        topic: '__coordination_state',
        remedy: expect.stringMatching(/broker 3 is out of sync.* for 1 h.*#bring-a-broker-back/),
      }),
    )
  })

  test('without a logger emits a process warning', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    onTestFinished(() => emitWarning.mockRestore())
    await clock.settle(newClient({ partitions: 1, leaseMs: 900_000, logger: undefined }).acquire('role'))
    cluster.stopBroker(3)
    await clock.advance(16 * minuteMs)
    expect(emitWarning.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('Broker 3 is out of sync')])
  })

  test('`verify` names each topic with its own retention, although it lists only twenty partitions', async () => {
    await clock.settle(watchedClient({ deleteRetentionMs: 24 * hourMs }).client.prepareTopic({ notes: true }))
    const { client } = watchedClient()
    await clock.settle(client.prepareTopic({ durable: ['wallets'] }))
    cluster.stopBroker(3)
    const findings = (await clock.settle(client.verify())).filter(({ code }) => code === 'partition-unavailable')
    expect(findings).toHaveLength(20)
    expect(
      Object.fromEntries(findings.map(({ topic, remedy }) => [topic, /for (\d+ h)/.exec(remedy)?.[1]])),
    ).toMatchObject({
      __coordination_state: '24 h',
      __coordination_notes: '24 h',
      __coordination_fleet: '1 h',
      '__coordination_fleet-wallets': '1 h',
    })
  })
})
