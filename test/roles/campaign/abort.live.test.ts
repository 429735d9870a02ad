import { beforeAll, describe, expect, test } from 'vitest'
import type { Runtime } from '../../../src/base/runtime.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import { CoordinationClient } from '../../../src/index.js'
import { runtimeAtRate } from '../../support/clock-rate.js'
import { registeredMembers, roleInLog } from '../../support/coordination-topic.js'
import type { RequestMatch } from '../../support/frame-proxy.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { lookWhenFinished } from '../../support/lookup.js'
import { untilWaiting } from '../../support/roster.js'

const leaseMs = 6_000
/** Less than any time for which the request that is held up is waited for. */
const promptMs = 4_000

interface Step {
  readonly name: string
  readonly match: RequestMatch
  /** The topic is not there yet. */
  readonly newTopic?: true
  /** It may have bumped the epoch by then. */
  readonly bumps?: true
}

const steps: readonly Step[] = [
  { name: 'Metadata of the topic', match: { api: 'Metadata' } },
  { name: 'CreateTopics', match: { api: 'CreateTopics' }, newTopic: true },
  { name: 'DescribeConfigs', match: { api: 'DescribeConfigs' } },
  { name: 'ListOffsets, the first', match: { api: 'ListOffsets' } },
  { name: 'Fetch', match: { api: 'Fetch' } },
  { name: 'Produce of the registration', match: { api: 'Produce' } },
  { name: 'FindCoordinator', match: { api: 'FindCoordinator' } },
  { name: 'DescribeTransactions', match: { api: 'DescribeTransactions' } },
  { name: 'InitProducerId', match: { api: 'InitProducerId' }, bumps: true },
  { name: 'AddPartitionsToTxn', match: { api: 'AddPartitionsToTxn' }, bumps: true },
  { name: 'Produce of the lease', match: { api: 'Produce', skip: 1 }, bumps: true },
  { name: 'EndTxn', match: { api: 'EndTxn' }, bumps: true },
]

describeWithKafka('acquire aborted', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const topic = freshName('coordination')

  function clientOf(
    bootstrap: readonly string[],
    memberId: string,
    { on = topic, runtime = systemRuntime }: { readonly on?: string; readonly runtime?: Runtime } = {},
  ): CoordinationClient {
    return new CoordinationClient({ kafka: kafkaAt(bootstrap), memberId, topic: on, partitions: 1, leaseMs, runtime })
  }

  beforeAll(async () => {
    const client = clientOf(cluster().bootstrap, 'maker')
    await client.describe('any')
    await client.close()
  })

  describe.each([
    { fault: 'hold', state: 'is on its way' },
    { fault: 'holdAnswer', state: 'was applied and gets no response' },
  ] as const)('while a request $state', ({ fault }) => {
    test.concurrent.each(steps)('$name', async ({ match, newTopic, bumps }) => {
      const { bootstrap } = cluster()
      const role = freshName('aborted')
      const on = newTopic === undefined ? topic : freshName('coordination')
      const proxy = await startFrameProxy(bootstrap)
      // By its own clock it has 2 s to take its registration back, from the abort on.
      const client = clientOf(proxy.bootstrap, 'aborted', { on, runtime: runtimeAtRate(0.4) })
      const successor = clientOf(bootstrap, 'successor', { on })
      try {
        const rule = proxy.rule(match, { do: fault })
        const abort = new AbortController()
        const reason = new Error('the caller changed its mind')
        const acquired = client.acquire(role, { signal: abort.signal })
        acquired.catch(() => undefined)
        const held = await rule.hit()
        if (fault === 'holdAnswer' && match.api !== 'Fetch') await held.responded

        const abortedAt = performance.now()
        abort.abort(reason)
        await expect(acquired).rejects.toBe(reason)
        expect(performance.now() - abortedAt).toBeLessThan(promptMs)

        rule.release()
        const startedAt = performance.now()
        const leadership = await successor.acquire(role)
        expect(performance.now() - startedAt, 'at most one lease is waited for').toBeLessThan(2 * leaseMs)

        if (bumps === undefined) {
          expect(leadership.token.producerEpoch, 'nobody but the successor bumped the epoch').toBe(0)
        }

        await client.close()
        await leadership.renew()
        expect((await successor.describe(role)).holder).toBe('successor')
        expect(registeredMembers(await roleInLog(bootstrap, on, role))).toEqual(['successor'])
      } finally {
        await Promise.all([client.close({ timeoutMs: 1 }), successor.close()])
        await proxy.close()
      }
    })
  })

  test('and wanted again at once: the second waits until the first is wound up, and leads', async () => {
    const { bootstrap } = cluster()
    const role = freshName('again')
    const proxy = await startFrameProxy(bootstrap)
    const client = clientOf(proxy.bootstrap, 'fickle')
    try {
      const rule = proxy.rule({ api: 'DescribeTransactions' }, { do: 'hold' })
      const abort = new AbortController()
      const first = client.acquire(role, { signal: abort.signal })
      first.catch(() => undefined)
      await rule.hit()
      const reason = new Error('changed its mind')
      abort.abort(reason)
      await expect(first).rejects.toBe(reason)

      const impatient = client.acquire(role, { signal: AbortSignal.timeout(100) })
      await expect(impatient).rejects.toMatchObject({ name: 'TimeoutError' })
      const again = client.acquire(role)
      rule.release()
      const leadership = await again
      await leadership.renew()
      expect(registeredMembers(await roleInLog(bootstrap, topic, role))).toEqual(['fickle'])
    } finally {
      await client.close()
      await proxy.close()
    }
  })

  test('and wanted again after it had bumped the epoch: its own bump is no stranger to wait for', async () => {
    const { bootstrap } = cluster()
    const role = freshName('own-mint')
    const proxy = await startFrameProxy(bootstrap)
    const outcomes: unknown[] = []
    const debug = (fields: object): void => {
      if ('outcome' in fields) outcomes.push(fields.outcome)
    }
    const kafka = kafkaAt(proxy.bootstrap)
    const logger = { ...silentLogger, debug }
    const client = new CoordinationClient({ kafka, memberId: 'fickle', topic, partitions: 1, leaseMs, logger })
    try {
      const rule = proxy.rule({ api: 'AddPartitionsToTxn' }, { do: 'hold' })
      const abort = new AbortController()
      const first = client.acquire(role, { signal: abort.signal })
      first.catch(() => undefined)
      await rule.hit()
      abort.abort()
      await expect(first).rejects.toBe(abort.signal.reason)
      rule.remove()
      rule.release()
      const leadership = await client.acquire(role)
      expect(leadership.token.producerEpoch, 'one bump, then two over an epoch without a lease').toBe(2)
      expect(outcomes).not.toContain('waiting')
    } finally {
      await client.close()
      await proxy.close()
    }
  })

  test('by closing the client: rejects with CLOSED, and nothing is left', async () => {
    const { bootstrap } = cluster()
    const role = freshName('closed')
    const [holder, waiting] = [clientOf(bootstrap, 'holder'), clientOf(bootstrap, 'waiting')]
    try {
      await holder.acquire(role)
      const acquired = waiting.acquire(role)
      acquired.catch(() => undefined)
      await untilWaiting(holder, role, ['waiting'])
      await waiting.close()
      await expect(acquired).rejects.toMatchObject({ code: 'CLOSED' })
      await expect(waiting.acquire(role)).rejects.toMatchObject({ code: 'CLOSED' })
      expect(registeredMembers(await roleInLog(bootstrap, topic, role))).toEqual(['holder'])
    } finally {
      await Promise.all([holder.close(), waiting.close()])
    }
  })
})

describeWithKafka('tryAcquire', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const topic = freshName('coordination')

  function clientOf(bootstrap: readonly string[], memberId: string): CoordinationClient {
    const kafka = kafkaAt(bootstrap)
    // Long: nobody here challenges because something ran out.
    return new CoordinationClient({ kafka, memberId, topic, partitions: 1, leaseMs: 60_000 })
  }

  test('leads a free role', async () => {
    const role = freshName('try')
    const client = clientOf(cluster().bootstrap, 'only')
    try {
      const leadership = await client.tryAcquire(role)
      await leadership?.renew()
      expect((await client.describe(role)).token).toEqual(leadership?.token)
    } finally {
      await client.close()
    }
  })

  test('of a held role returns undefined and does not even register', async () => {
    const { bootstrap } = cluster()
    const role = freshName('try')
    const [holder, other] = [clientOf(bootstrap, 'holder'), clientOf(bootstrap, 'other')]
    try {
      const leadership = await holder.acquire(role)
      const before = await lookWhenFinished(bootstrap, role)
      expect(await other.tryAcquire(role)).toBeUndefined()
      expect(await other.tryAcquire(role)).toBeUndefined()
      const { registrations } = await roleInLog(bootstrap, topic, role)
      expect(registrations.map(({ member }) => member)).toEqual(['holder'])
      expect(await lookWhenFinished(bootstrap, role)).toEqual(before)
      await leadership.renew()
    } finally {
      await Promise.all([holder.close(), other.close()])
    }
  })

  test('behind a member that waits returns undefined and takes its registration back', async () => {
    const { bootstrap } = cluster()
    const role = freshName('try')
    const proxy = await startFrameProxy(bootstrap)
    const [holder, deaf, other] = [
      clientOf(bootstrap, 'holder'),
      clientOf(proxy.bootstrap, 'deaf'),
      clientOf(bootstrap, 'other'),
    ]
    try {
      const leadership = await holder.acquire(role)
      const abort = new AbortController()
      const waits = deaf.acquire(role, { signal: abort.signal })
      waits.catch(() => undefined)
      await untilWaiting(holder, role, ['deaf'])
      // The member of rank 0 does not hear of the resignation, so the next one waits a whole stagger.
      const block = proxy.block()
      expect(await leadership.resign()).toBe('resigned')
      expect(await other.tryAcquire(role)).toBeUndefined()
      const { registrations } = await roleInLog(bootstrap, topic, role)
      expect(registrations.filter(({ member }) => member === 'other').map(({ isTombstone }) => isTombstone)).toEqual([
        false,
        true,
      ])
      block.lift()
      await (await waits).renew()
    } finally {
      await Promise.all([holder.close(), deaf.close(), other.close()])
      await proxy.close()
    }
  })
})
