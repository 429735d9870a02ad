/** The network between one client and the cluster: cut, silent and whole again, and what a channel promises through it. */
import { expect, test } from 'vitest'
import type { Node } from '../../../src/kafka/requests/api-table.js'
import type { RequestOptions } from '../../../src/kafka/requests/connection.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'

function start(brokers = 1) {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock, brokers })
  cluster.createTopic('topic')
  const link = cluster.link()
  const connection = link.connectCluster(clock)
  const [node = { id: 0, host: '', port: 0 }] = cluster.nodes
  const within = (ms: number, more: Partial<RequestOptions> = {}): RequestOptions => ({
    expiresAt: clock.monotonicNow() + ms,
    ...more,
  })
  const ask = (to: Node | 'seed', channel: 'work' | 'mint' = 'work', options = within(1_000)): Promise<unknown> =>
    connection.request(to, channel, { api: 'ApiVersions' }, options).then(({ errorCode }) => errorCode, failed)
  const produce = (options: RequestOptions): Promise<unknown> => {
    const records = [{ key: null, value: Buffer.from('x'), headers: [], timestamp: 0n }]
    const batch = { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records }
    const topics = [{ topic: 'topic', partitions: [{ partition: 0, batch }] }]
    const request = { api: 'Produce', transactionalId: null, timeoutMs: 1_000, topics } as const
    return connection.request(node, 'work', request, options).then(() => 'answered', failed)
  }
  return { clock, cluster, link, connection, node, within, ask, produce }
}

function failed(error: unknown): unknown {
  return error instanceof RequestFailure ? [error.kind, error.written] : error
}

test('a link that is cut ends what is in flight and refuses to connect until it is healed', async () => {
  const { clock, cluster, link, node, within, ask, produce } = start()
  expect(await clock.settle(ask(node))).toBe(0)
  cluster.pauseBroker(1)
  const inFlight = produce(within(1_000))
  await clock.advance(1)
  link.cut()
  expect(await clock.settle(inFlight)).toEqual(['closed', true])
  expect(await clock.settle(ask(node))).toEqual(['unreachable', false])
  expect(await clock.settle(ask('seed'))).toEqual(['unreachable', false])
  cluster.resumeBroker(1)
  link.heal()
  expect(await clock.settle(ask(node))).toBe(0)
  // It had arrived before the cut: applied, though nobody was told.
  expect(cluster.position('topic', 0)).toMatchObject({ endOffset: 1n })
})

test('a link that is silent tells nobody: requests time out, and arrive when it is healed', async () => {
  const { clock, cluster, link, node, within, ask, produce } = start()
  expect(await clock.settle(ask(node))).toBe(0)
  link.silence()
  const lost = produce(within(100))
  await clock.advance(100)
  expect(await lost).toEqual(['timeout', true])
  // The channel was reset, and its next connection is not made.
  const next = ask(node, 'work', within(100))
  await clock.advance(100)
  expect(await next).toEqual(['timeout', false])
  expect(cluster.position('topic', 0)).toMatchObject({ endOffset: 0n })
  link.heal()
  await clock.advance(0)
  expect(cluster.position('topic', 0)).toMatchObject({ endOffset: 1n })
  expect(await clock.settle(ask(node))).toBe(0)
})

test('a response that is held up comes late, and only to a connection that still waits', async () => {
  const { clock, cluster, link, node, within, ask, produce } = start()
  expect(await clock.settle(ask(node))).toBe(0)
  cluster.pauseBroker(1)
  const waiting = produce(within(1_000))
  await clock.advance(1)
  link.silence()
  cluster.resumeBroker(1)
  await clock.advance(500)
  expect(cluster.position('topic', 0)).toMatchObject({ endOffset: 1n })
  link.heal()
  expect(await clock.settle(waiting)).toBe('answered')
})

test('a link of one client is nothing to another', async () => {
  const { clock, cluster, link, node, within, ask } = start()
  const other = cluster.link().connectCluster(clock)
  link.cut()
  expect(await clock.settle(ask(node))).toEqual(['unreachable', false])
  const response = await clock.settle(other.request(node, 'work', { api: 'ApiVersions' }, within(1_000)))
  expect(response.errorCode).toBe(0)
})

test('a timeout resets its channel first, and other channels go on', async () => {
  const { clock, cluster, node, within, ask, produce } = start()
  cluster.pauseBroker(1)
  const withoutResponse = produce(within(100))
  const beside = ask(node, 'mint')
  await clock.advance(50)
  const behind = ask(node, 'work', within(100))
  await clock.advance(50)
  expect(await withoutResponse).toEqual(['timeout', true])
  // It was written behind the one without a response, so it goes with the connection.
  expect(await behind).toEqual(['closed', true])
  cluster.resumeBroker(1)
  expect(await clock.settle(beside)).toBe(0)
  expect(await clock.settle(ask(node))).toBe(0)
})

test('a timeout in front of a request that was given longer leaves the channel alone', async () => {
  const { clock, cluster, node, within, ask, produce } = start()
  cluster.pauseBroker(1)
  const question = ask(node, 'work', within(100))
  const behind = produce(within(1_000))
  await clock.advance(100)
  expect(await question).toEqual(['timeout', true])
  cluster.resumeBroker(1)
  expect(await clock.settle(behind)).toBe('answered')
})

test('a timeout behind a request that has time yet leaves the channel alone', async () => {
  const { clock, cluster, node, within, ask, produce } = start()
  cluster.pauseBroker(1)
  const first = produce(within(1_000))
  const behind = ask(node, 'work', within(100))
  await clock.advance(100)
  expect(await behind).toEqual(['timeout', true])
  cluster.resumeBroker(1)
  expect(await clock.settle(first)).toBe('answered')
  expect(await clock.settle(ask(node))).toBe(0)
})

test('a request that asks for an idle channel is refused in the same tick where it is not', async () => {
  const { clock, node, within, ask } = start()
  const idle = (): Promise<unknown> => ask(node, 'mint', within(1_000, { onlyIfIdle: true }))
  expect(await idle()).toEqual(['not-idle', false])
  expect(await clock.settle(ask(node, 'mint'))).toBe(0)
  const first = ask(node, 'mint')
  expect(await idle()).toEqual(['not-idle', false])
  expect(await clock.settle(first)).toBe(0)
  expect(await clock.settle(idle())).toBe(0)
})

test('requests of a channel get their responses in order, a deadline that has passed sends nothing, and a reset ends all', async () => {
  const { clock, cluster, connection, node, within, ask, produce } = start()
  const order: number[] = []
  cluster.rule({ api: 'ApiVersions' }, { do: 'delay', ms: 50 })
  await clock.settle(Promise.all([1, 2, 3].map((n) => ask(node).then(() => order.push(n)))))
  expect(order).toEqual([1, 2, 3])
  expect(await produce(within(0))).toEqual(['timeout', false])
  cluster.pauseBroker(1)
  const [first, second] = [ask(node), produce(within(1_000))]
  await clock.advance(1)
  connection.reset(node, 'work')
  expect(await first).toEqual(['closed', true])
  expect(await second).toEqual(['closed', true])
  cluster.resumeBroker(1)
  expect(await clock.settle(ask(node))).toBe(0)
})

test('a connection that was closed responds to nobody', async () => {
  const { clock, connection, node, ask } = start()
  const waiting = ask(node)
  connection.close()
  expect(await waiting).toEqual(['closed', false])
  expect(await ask(node)).toEqual(['closed', false])
  expect(await ask('seed')).toEqual(['closed', false])
  expect(clock.pendingTimers).toBe(0)
})

test('a seed is the next broker of the list after each failure', async () => {
  const { clock, cluster, ask } = start(3)
  cluster.stopBroker(1)
  cluster.stopBroker(2)
  expect(await clock.settle(ask('seed'))).toEqual(['unreachable', false])
  expect(await clock.settle(ask('seed'))).toEqual(['unreachable', false])
  expect(await clock.settle(ask('seed'))).toBe(0)
  expect(await clock.settle(ask('seed'))).toBe(0)
})

test('a poll that is far behind its log lets other timers run, and one that is near gets its response at once', async () => {
  const { clock, cluster, connection, node, within } = start()
  const record = { key: null, value: Buffer.from('x'), headers: [], timestamp: 0n }
  for (const length of [1, 10_000, 1]) cluster.append('topic', 0, { records: Array.from({ length }, () => record) })
  const events: string[] = []
  const poll = async (offset: bigint): Promise<void> => {
    const sizes = { maxWaitMs: 500, minBytes: 1, maxBytes: 1, partitionMaxBytes: 1 }
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, offset, lastFetchedEpoch: -1 }]
    await connection.request(node, 'poll', { api: 'Fetch', ...sizes, topic: 'topic', partitions }, within(1_000))
    events.push(`answer from ${offset}`)
  }
  clock.setTimer(0, () => events.push('timer'))
  await clock.settle(Promise.all([poll(0n), poll(1n)]))
  expect(events).toEqual(['answer from 1', 'timer', 'answer from 0'])
})
