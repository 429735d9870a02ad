/** A coordination topic that an operator prepares: made, and lengthened above a term that fences elsewhere have seen. */
import { afterAll, expect, test } from 'vitest'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { useAdmin, useLiveClients } from '../../support/live.js'
import { endsOf, makeTopics } from '../../support/topics.js'

describeWithKafka('prepareTopic', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const admin = useAdmin(cluster)
  const clientOf = useLiveClients(cluster, afterAll)

  test('makes the topic and writes nothing into it', async () => {
    const topic = freshName('coordination')
    const prepared = await clientOf({ topic, partitions: 3 }).prepareTopic()
    expect(prepared).toEqual({ topic, partitions: 3, paddingRecords: 0 })
    expect(await endsOf(admin(), topic)).toEqual([0, 0, 0])
  })

  test('makes none where createTopic says so', async () => {
    const client = clientOf({ topic: freshName('coordination'), createTopic: false })
    await expect(client.prepareTopic()).rejects.toMatchObject({ code: 'TOPIC', setting: 'existence' })
  })

  test('lengthens every partition until each later term is greater, whatever stands in it', async () => {
    const topic = freshName('coordination')
    const client = clientOf({ topic, partitions: 2 })
    const before = await client.acquire('led-meanwhile')
    const progress: { writtenRecords: number; wantedRecords: number }[] = []
    const prepared = await client.prepareTopic({ aboveTerm: 23_456n, onProgress: (told) => progress.push(told) })
    for (const end of await endsOf(admin(), topic)) expect(end).toBeGreaterThan(23_456)
    expect(progress.at(-1)).toEqual({
      writtenRecords: prepared.paddingRecords,
      wantedRecords: prepared.paddingRecords,
    })
    expect(progress.length).toBeGreaterThan(3)
    // Whoever led goes on, and the next term of any role is above.
    await before.renew()
    await before.resign()
    for (const role of ['a', 'b', 'c', 'led-meanwhile']) {
      const leadership = await client.acquire(role)
      expect(leadership.term).toBeGreaterThan(23_456n)
    }
  })

  test('costs a record a partition where the offsets are above it already', async () => {
    const topic = freshName('coordination')
    const client = clientOf({ topic, partitions: 2 })
    await client.prepareTopic({ aboveTerm: 100n })
    expect(await endsOf(admin(), topic)).toEqual([101, 101])
    expect(await client.prepareTopic({ aboveTerm: 50n })).toMatchObject({ paddingRecords: 2 })
    expect(await endsOf(admin(), topic)).toEqual([102, 102])
  })

  test('leaves nothing that a member, an observer or a check would take for a role', async () => {
    const topic = freshName('coordination')
    await clientOf({ topic, partitions: 5 }).prepareTopic({ aboveTerm: 100n })
    const observer = clientOf({ topic })
    expect(await observer.roles()).toEqual([])
    const codes = (await observer.verify()).map(({ code }) => code)
    for (const code of ['partition-count', 'unreadable-record', 'foreign-record', 'dead-registration']) {
      expect(codes).not.toContain(code)
    }
  })

  test('makes the fleet topic too where that is wanted, and lengthens both', async () => {
    const topic = freshName('coordination')
    const fleetTopic = `${topic}_fleet`
    const client = clientOf({ topic, partitions: 2 })
    await client.prepareTopic()
    expect(await admin().listTopics()).not.toContain(fleetTopic)
    expect(await client.prepareTopic({ fleet: true })).toEqual({ topic, partitions: 2, fleetTopic, paddingRecords: 0 })
    expect(await endsOf(admin(), fleetTopic)).toEqual(Array(16).fill(0))
    expect(await client.prepareTopic({ fleet: true, aboveTerm: 100n })).toMatchObject({ paddingRecords: 18 * 101 })
    for (const end of [...(await endsOf(admin(), topic)), ...(await endsOf(admin(), fleetTopic))]) expect(end).toBe(101)
    const found = (await client.verify()).filter((finding) => finding.topic === fleetTopic)
    expect(found.map(({ code }) => code)).toEqual(['topic-replication', 'topic-size'])
  })

  test('refuses a fleet topic that does not fit, and verify names what is wrong', async () => {
    const topic = freshName('coordination')
    const fleetTopic = `${topic}_fleet`
    const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
    await makeTopics(cluster().bootstrap, [{ topic: fleetTopic, numPartitions: 16, configEntries }])
    const client = clientOf({ topic, partitions: 2 })
    const misfit = { topic: fleetTopic, found: 'CreateTime', wanted: 'LogAppendTime' }
    await expect(client.prepareTopic({ fleet: true })).rejects.toMatchObject({ code: 'TOPIC', ...misfit })
    const errors = (await client.verify()).filter(({ severity }) => severity === 'error')
    expect(errors).toEqual([
      expect.objectContaining({ topic: fleetTopic, found: 'message.timestamp.type = CreateTime' }),
    ])
  })

  test('refuses what would take more than ten million records a partition, before it writes them', async () => {
    const topic = freshName('coordination')
    const client = clientOf({ topic, partitions: 1 })
    await expect(client.prepareTopic({ aboveTerm: 10_000_001n })).rejects.toMatchObject({
      code: 'CONFIG',
      option: 'aboveTerm',
      message: expect.stringContaining('new role name'),
    })
    expect(await endsOf(admin(), topic)).toEqual([1])
  })

  test('stops writing when its signal aborts', async () => {
    const topic = freshName('coordination')
    const client = clientOf({ topic, partitions: 1 })
    const stop = new AbortController()
    const reason = new Error('enough')
    const preparing = client.prepareTopic({
      aboveTerm: 9_000_000n,
      timeoutMs: 60_000,
      signal: stop.signal,
      onProgress: ({ writtenRecords }) => {
        if (writtenRecords > 30_000) stop.abort(reason)
      },
    })
    await expect(preparing).rejects.toBe(reason)
    // What was in flight then may still arrive, and nothing behind it: a registration settles where the end is.
    const leadership = await client.acquire('after')
    expect(leadership.term).toBeLessThan(100_000n)
    expect((await endsOf(admin(), topic))[0]).toBeLessThan(100_000)
  })

  test.each([
    [{ aboveTerm: 5 }, 'aboveTerm'],
    [{ aboveTerm: -1n }, 'aboveTerm'],
    [{ onProgress: 1 }, 'onProgress'],
    [{ fleet: 'orders' }, 'fleet'],
    [{ minOffset: 1n }, 'minOffset'],
  ])('refuses %o', async (options, option) => {
    const client = clientOf({ topic: freshName('coordination') })
    await expect(client.prepareTopic(options as object)).rejects.toMatchObject({ code: 'CONFIG', option })
  })
})
