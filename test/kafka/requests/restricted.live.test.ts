/** A real broker that refuses most topic settings without naming them, and compresses with lz4 by default. */
import kafkajs from 'kafkajs'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { type ClientOptions, CoordinationClient } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { aborted } from '../../support/aborted.js'
import { eventually } from '../../support/eventually.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const overrides = { 'create.topic.policy.class.name': 'FewSettings', 'compression.type': 'lz4' }
const wayOut = expect.stringContaining('npm install lz4-napi')
const refusal = { code: 'TOPIC', setting: 'compression.type', found: 'lz4', message: wayOut }

describeWithOwnKafka('a restricted service', { nodes: 1, transactionVersion: 2, overrides }, (cluster) => {
  function clientOf(topic: string, options: Partial<ClientOptions> = {}): CoordinationClient {
    const kafka = { brokers: cluster().bootstrap, connectionTimeout: 120_000 }
    const patient = { runtime: unmeasuredRuntime, requestTimeoutMs: 30_000, leaseMs: 120_000 }
    const client = new CoordinationClient({ kafka, topic, ...patient, ...options })
    onTestFinished(() => client.close({ timeoutMs: 1_000 }))
    return client
  }

  async function compress(topics: readonly string[], codec: string): Promise<void> {
    const admin = kafkaAt(cluster().bootstrap).admin()
    onTestFinished(() => admin.disconnect())
    const settings = {
      'cleanup.policy': 'compact',
      'message.timestamp.type': 'LogAppendTime',
      'compression.type': codec,
    }
    const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const resources = topics.map((name) => ({ type: kafkajs.ConfigResourceTypes.TOPIC, name }))
    await admin.alterConfigs({ validateOnly: false, resources: resources.map((one) => ({ ...one, configEntries })) })
    await eventually(async () => {
      const asked = resources.map((one) => ({ ...one, configNames: ['compression.type'] }))
      const described = await admin.describeConfigs({ resources: asked, includeSynonyms: false })
      return described.resources.every(({ configEntries: [entry] }) => entry?.configValue === codec)
    })
  }

  /** Makes the three topics with a codec of their own. The first name is that of the coordination topic. */
  async function topicsIn(codec: string): Promise<readonly [string, string, string]> {
    const topic = freshName('state')
    const names = [topic, `${topic}_fleet`, `${topic}_notes`] as const
    await makeTopics(
      cluster().bootstrap,
      names.map((name) => ({ topic: name, numPartitions: 16 })),
    )
    await compress(names, codec)
    return names
  }

  async function findingsOf(topic: string, severity: string): Promise<readonly object[]> {
    const findings = await clientOf(topic).verify({ timeoutMs: 120_000 })
    return findings.filter((finding) => finding.severity === severity && /lz4|snappy|zstd/.test(finding.found))
  }

  // Comes first, because a package that was loaded stays.
  describe('without the package of lz4', () => {
    function uninstall(): void {
      vi.doMock('lz4-napi', () => Promise.reject(new Error('not installed')))
      onTestFinished(() => void vi.doUnmock('lz4-napi'))
    }

    test('lz4 as the broker’s default fails the first call, and `health` and `verify` name the missing package', async () => {
      uninstall()
      const topic = freshName('state')
      const client = clientOf(topic)
      await expect(client.acquire(freshName('role'))).rejects.toMatchObject(refusal)
      expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ lastError: { message: wayOut } }] })
      await expect(new LeaseStore({ client }).acquire('group', 0, 'me', 60_000)).rejects.toMatchObject(refusal)
      expect(await findingsOf(topic, 'error')).toContainEqual(expect.objectContaining({ topic, remedy: wayOut }))
    })

    test('an lz4 batch in a topic configured as uncompressed stops the leader, the standby and `describe`', async () => {
      uninstall()
      const [topic] = await topicsIn('uncompressed')
      const [leader, standby] = [clientOf(topic), clientOf(topic, { memberId: 'standby' })]
      const leadership = await leader.acquire(freshName('role'))
      const waiting = standby.acquire(leadership.role).catch((error: unknown) => error)
      await eventually(async () => {
        const { roster } = await leader.describe(leadership.role)
        return roster.some(({ memberId }) => memberId === 'standby')
      })
      await compress([topic], 'lz4')
      // The log takes a new setting a moment after the broker shows it.
      await eventually(() =>
        leadership.renew().then(
          () => leadership.signal.aborted,
          () => true,
        ),
      )
      await aborted(leadership.signal)
      expect(leadership.signal.reason).toMatchObject(refusal)
      expect(await waiting).toMatchObject(refusal)
      for (const client of [leader, standby]) {
        expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ lastError: { message: wayOut } }] })
      }
      await compress([topic], 'uncompressed')
      await expect(clientOf(topic).describe(leadership.role)).rejects.toMatchObject(refusal)
      expect(await findingsOf(topic, 'error')).toMatchObject([{ topic, remedy: wayOut }])
    })

    test('an lz4 batch in their topics stops a fleet, a lease store and the readers of notes', async () => {
      uninstall()
      const [topic, ...others] = await topicsIn('uncompressed')
      const client = clientOf(topic)
      const fleet = new Fleet({ client, name: freshName('fleet'), placement: 'here' })
      await fleet.join()
      const store = new LeaseStore({ client: clientOf(topic) })
      await store.acquire('group', 0, 'me', 60_000)
      const leadership = await client.acquire(freshName('role'))
      await leadership.note('plain')
      await compress(others, 'lz4')
      const fails = (call: () => Promise<unknown>) => eventually(() => expect(call()).rejects.toMatchObject(refusal))
      await fails(() => fleet.open(freshName('entity')))
      expect(fleet.health().isHealthy).toBe(false)
      expect(JSON.stringify(fleet.health())).toEqual(wayOut)
      await fails(() => store.acquire('group', 0, 'me', 60_000))
      await fails(() => leadership.note('packed').then(() => client.describe(leadership.role, { notes: true })))
    })
  })

  async function useEverything(topic: string): Promise<void> {
    const [client, observer] = [clientOf(topic, { memberId: 'member' }), clientOf(topic)]
    const [role, job, name, input] = [freshName('role'), freshName('job'), freshName('fleet'), freshName('input')]
    await makeTopics(cluster().bootstrap, [{ topic: input, numPartitions: 1 }])
    const leadership = await client.acquire(role)
    await leadership.send({ topic: input, messages: [{ value: 'order' }] })
    await leadership.note('sent')
    const { term } = leadership
    expect(await observer.describe(role, { notes: true })).toMatchObject({ term, note: { text: 'sent' } })
    expect(await observer.history(role)).toMatchObject([{ term }])
    expect(await observer.tryAcquire(role)).toBeUndefined()

    const ran = new AbortController()
    await client.schedule(job, '* * * * * *', async () => ran.abort(), { signal: ran.signal })
    expect(await observer.runs(job)).not.toEqual([])

    const fleet = new Fleet({ client, name, placement: 'here' })
    await fleet.join()
    await using _handle = await fleet.open('acme')
    expect(await new Fleet({ client: observer, name }).history('acme')).toMatchObject([{ owner: 'member' }])

    const copied = new AbortController()
    await new Fleet({ client, name: freshName('shards') }).lead(
      'copies',
      1,
      async (shard) => {
        for await (const { messages } of shard.read(input, { groupId: name, from: 'earliest' }))
          copied.abort(String(messages[0]?.value))
      },
      { signal: copied.signal },
    )
    expect(copied.signal.reason).toBe('order')

    await new LeaseStore({ client }).acquire('group', 0, 'me', 600_000)
    expect(await new LeaseStore({ client: observer }).acquire('group', 0, 'other', 600_000)).toBeUndefined()
  }

  test('all topics are created with LogAppendTime, and are readable when the broker compresses with lz4', async () => {
    const topic = freshName('state')
    await useEverything(topic)
    const findings = await clientOf(topic).verify({ timeoutMs: 120_000 })
    expect(findings.filter(({ found }) => found.includes('message.timestamp.type'))).toEqual([])
    expect(findings.filter(({ code, severity }) => severity === 'error' || code === 'unreadable-record')).toEqual([])
    expect(await findingsOf(topic, 'info')).toHaveLength(3)
  })

  test.each(['snappy', 'lz4', 'zstd'])('topics with compression.type=%s are read', async (codec) => {
    const [topic] = await topicsIn(codec)
    await useEverything(topic)
    expect(await findingsOf(topic, 'error')).toEqual([])
  })
})
