/** A backup is restored on a cluster to which the real MirrorMaker 2 has copied the fed topic under another name. */
import { readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { internalsOf } from '../../../../src/client/internals.js'
import { exportFleet } from '../../../../src/fleet/backup/export.js'
import { importFleet } from '../../../../src/fleet/backup/import.js'
import { type DurableOptions, Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient } from '../../../../src/index.js'
import { type KafkaCluster, startCluster } from '../../../../tools/brokers/cluster.js'
import { consumerGroups } from '../../../support/consumer-groups.js'
import { describeWithBrokers } from '../../../support/kafka-suites.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { silentLogger } from '../../../support/logger.js'
import { projectPath } from '../../../support/project-root.js'
import { makeTopics } from '../../../support/topics.js'
import { mirrorUntil } from './mirror-maker.js'

const timeoutMs = 120_000
const copy = 'primary.deposits'
const manual = readFileSync(projectPath('docs/operations/cluster.md'), 'utf8')
const settingsOfManual = /```properties\n(groups\.exclude[^`]+)```/.exec(manual)?.[1]
/** The manual's settings exclude the first group from the mirror. */
const groups = { excluded: 'mandate-feed-excluded', synced: 'synced' }
type Name = keyof typeof groups

const clientOf = ({ bootstrap }: KafkaCluster) =>
  new CoordinationClient({ kafka: kafkaAt(bootstrap), logger: silentLogger })

/** Writes the deposits with the numbers `first` to `last`. Each is worth 1. */
async function deposit(cluster: KafkaCluster, first: number, last: number, end: 'commit' | 'abort'): Promise<void> {
  const producer = kafkaAt(cluster.bootstrap).producer({ transactionalId: 'bank' })
  await producer.connect()
  const transaction = await producer.transaction()
  const messages = Array.from({ length: last - first + 1 }, (_, n) => ({ key: 'bob', value: String(first + n) }))
  await transaction.send({ topic: 'deposits', messages })
  await transaction[end]()
  await producer.disconnect()
}

/** Runs a member until it has applied the deposit `last`. Resolves with the balance, or the feed's error. */
async function feed(cluster: KafkaCluster, name: Name, topic: string, last: number): Promise<unknown> {
  await using client = clientOf(cluster)
  const durable: DurableOptions<{ balance: number; last: unknown }> = {
    initial: () => ({ balance: 0, last: 0 }),
    partitions: 1,
    receive: (state, body) => void Object.assign(state, { balance: state.balance + 1, last: body }),
  }
  const fleet = new Fleet({ client, name, placement: 'partition', durable })
  await fleet.join()
  let refusal: unknown
  fleet
    .feed(topic, ({ value }) => fleet.message('bob', Number(value)), { from: 'earliest', groupId: groups[name] })
    .catch((error: unknown) => (refusal = error))
  const outcome = async (): Promise<unknown> => {
    if (refusal !== undefined) return refusal
    for await (const { state } of fleet.stored()) if (state.last === last) return state.balance
    throw new Error(`The fleet has not applied ${last}`)
  }
  return await vi.waitFor(outcome, { timeout: timeoutMs, interval: 200 })
}

async function backUp(cluster: KafkaCluster, name: Name): Promise<string> {
  await using client = clientOf(cluster)
  const parts: string[] = []
  const write = async (text: string): Promise<void> => void parts.push(text)
  await exportFleet(internalsOf(client), name, { isLive: false, timeoutMs, write })
  return parts.join('')
}

/** Resolves with the groups that have an offset of the copy, once that has all deposits and the synced offset. */
async function untilMirrored(standby: KafkaCluster, signal: AbortSignal): Promise<string[]> {
  const admin = kafkaAt(standby.bootstrap).admin()
  await admin.connect()
  try {
    for (; ; await delay(500, undefined, { signal })) {
      const listed = (await admin.listGroups()).groups.map(({ groupId }) => groupId)
      if (!listed.includes(groups.synced)) continue
      const [end] = await admin.fetchTopicOffsets(copy)
      if (Number(end?.high) >= 110) return listed
    }
  } finally {
    await admin.disconnect()
  }
}

describeWithBrokers('a restore behind MirrorMaker 2', () => {
  const clusters: KafkaCluster[] = []
  const backups = { excluded: '', synced: '' }
  let standby: KafkaCluster
  let mirroredGroups: string[]
  afterAll(() => Promise.all(clusters.map((cluster) => cluster.stop())))

  async function start(name: string): Promise<KafkaCluster> {
    const clusterId = Buffer.from(name.padEnd(16)).toString('base64url')
    const cluster = await startCluster({ nodes: 1, transactionVersion: 2, clusterId })
    clusters.push(cluster)
    return cluster
  }

  beforeAll(async () => {
    const primary = await start('primary')
    await makeTopics(primary.bootstrap, [{ topic: 'deposits', numPartitions: 1 }])
    await deposit(primary, 1, 100, 'commit')
    for (const name of ['excluded', 'synced'] as const) {
      expect(await feed(primary, name, 'deposits', 100)).toBe(100)
      backups[name] = await backUp(primary, name)
    }
    await deposit(primary, 901, 905, 'abort')
    await deposit(primary, 101, 110, 'commit')
    standby = await start('standby')
    const settings = `
      primary.bootstrap.servers = ${primary.bootstrap.join()}
      standby.bootstrap.servers = ${standby.bootstrap.join()}
      topics = deposits
      sync.group.offsets.enabled = true
      sync.group.offsets.interval.seconds = 1
      emit.checkpoints.interval.seconds = 1
      offset.lag.max = 0
      ${settingsOfManual}`
    await mirrorUntil(settings, async (signal) => {
      mirroredGroups = await untilMirrored(standby, signal)
    })
    await primary.stop()
  })

  test("the manual's settings keep a feed's default group out of the mirror", () => {
    expect(mirroredGroups).not.toContain(groups.excluded)
  })

  test.each(['excluded', 'synced'] as const)(
    'with the group %s, the feed refuses, and its command for a copy applies each deposit once',
    async (name) => {
      await using client = clientOf(standby)
      await importFleet(client, name, () => Readable.from([backups[name]]), { timeoutMs })
      const refusal = await feed(standby, name, copy, 110)
      expect(refusal).toMatchObject({
        code: 'CONFIG',
        message: expect.stringMatching(/truly new, run .*--to-earliest/),
      })
      const [, command = ''] = /copy of 'deposits', run `(.+?)`/.exec(Object(refusal).message) ?? []
      await consumerGroups(command.replace('BROKER', standby.bootstrap.join()).split(' ').slice(1))
      expect(await feed(standby, name, copy, 110)).toBe(110)
    },
  )
})
