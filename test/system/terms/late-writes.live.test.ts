/**
 * A Produce or a TxnOffsetCommit that arrives after its transaction, on brokers that verify writes (KIP-890) and on
 * brokers that do not: what the library prevents there, and what it cannot.
 */
import { describe, expect, type TestContext, test } from 'vitest'
import type { CoordinationClient, GuardedOffsets, Leadership } from '../../../src/index.js'
import { chosenKafkaVersion, isKafkaBefore } from '../../../tools/brokers/versions.js'
import { withAdmin } from '../../cli/proofs.js'
import { eventually } from '../../support/eventually.js'
import { isLongForm } from '../../support/form.js'
import { type FrameProxy, type ProxiedRequest, startFrameProxy } from '../../support/frame-proxy.js'
import { HandMade, type ProducerIdAndEpoch, untilIdle } from '../../support/hand-made.js'
import { describeWithKafka, describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { guardedTopic, oneRecord } from '../../support/live-member.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { remakeTopic } from '../../support/topics.js'
import { WireReader } from '../../support/wire.js'
import { expectTruth, outcomesOf, told } from './doubt.js'

interface Checks {
  readonly records: boolean
  readonly offsets: boolean
  /** Whether a refused TxnOffsetCommit makes the group's coordinator forget a pending offset of the same producer id. */
  readonly forgetsOffsets: boolean
}

/** A leader behind a proxy, and a rival that has not asked for the role yet. */
interface Scene {
  readonly bootstrap: readonly string[]
  readonly role: string
  readonly coordination: string
  readonly guarded: string
  readonly proxy: FrameProxy
  readonly client: CoordinationClient
  readonly first: Leadership
  readonly rival: CoordinationClient
  readonly outcomes: (value: string) => Promise<readonly string[]>
}

async function sceneOn(bootstrap: readonly string[], { onTestFinished }: TestContext): Promise<Scene> {
  const [role, coordination] = [freshName('late'), freshName('coordination')]
  const guarded = await guardedTopic(bootstrap)
  const proxy = await startFrameProxy(bootstrap)
  // No renewal falls into a test, and whoever waits for a lease to expire fails by the test's timeout.
  const options = { topic: coordination, partitions: 1, leaseMs: 600_000 }
  const [proxied, direct] = [new LiveClients(proxy.bootstrap, options), new LiveClients(bootstrap, options)]
  onTestFinished(async () => {
    await Promise.all([proxied.close(), direct.close()])
    await proxy.close()
  })
  const { client } = proxied.watched('leader')
  const first = await client.acquire(role)
  await first.send(oneRecord(guarded, 'first'))
  const outcomes = async (value: string): Promise<readonly string[]> =>
    outcomesOf(await readCommittedLog(bootstrap, guarded), value)
  return {
    bootstrap,
    role,
    coordination,
    guarded,
    proxy,
    client,
    first,
    rival: direct.watched('rival').client,
    outcomes,
  }
}

/** Lets a held write reach the broker. Resolves with the error code of its first partition. */
async function deliver(held: ProxiedRequest): Promise<number> {
  held.release()
  const response = new WireReader(await held.responded)
  if (held.api === 'TxnOffsetCommit') response.int32() // Throttle time.
  response.unsignedVarint()
  response.compactString()
  response.unsignedVarint()
  response.int32()
  return response.int16()
}

/** Holds the next request of `api` that `write` sends, and cuts the client off from it, so that it sends it again. */
async function lose(
  proxy: FrameProxy,
  api: 'Produce' | 'TxnOffsetCommit',
  write: () => Promise<unknown>,
  copies: 'arrive' | 'are lost',
): Promise<{ readonly held: ProxiedRequest; readonly said: string }> {
  const holding = proxy.rule({ api }, { do: 'hold' })
  const cutting = proxy.rule({ api, times: copies === 'arrive' ? 0 : Number.POSITIVE_INFINITY }, { do: 'cut' })
  const outcome = told(write())
  const held = await holding.hit()
  proxy.cut()
  const said = (await outcome).told
  cutting.remove()
  return { held, said }
}

/** A write of 'late' that was reported as failed, while its Produce is still on its way. */
async function failedWrite({ proxy, first, guarded }: Scene): Promise<ProxiedRequest> {
  const write = (): Promise<unknown> => first.transact((open) => open.send(oneRecord(guarded, 'late')), { timeoutMs })
  const { held, said } = await lose(proxy, 'Produce', write, 'are lost')
  expect(said).toBe('failed')
  return held
}

/** How long a write is repeated. Its first request must be sent within this time. */
const timeoutMs = 5_000

const offsetOf = ({ role, guarded }: Scene, offset: bigint): GuardedOffsets => ({
  consumerGroupId: role,
  topics: [{ topic: guarded, partitions: [{ partition: 0, offset }] }],
})

async function groupOffset({ bootstrap, role, guarded }: Scene): Promise<string | undefined> {
  const [found] = await withAdmin(bootstrap, (admin) => admin.fetchOffsets({ groupId: role, topics: [guarded] }))
  return found?.partitions[0]?.offset
}

/** Another client of the id aborts by EndTxn while its Produce is on its way. Resolves with the response to that Produce. */
async function abortedByHand(
  producer: HandMade,
  topic: string,
): Promise<ProducerIdAndEpoch & { readonly errorCode: number }> {
  const { errorCode: bumped, ...idAndEpoch } = await untilIdle(() => producer.bump())
  expect(bumped).toBe(0)
  expect(await untilIdle(() => producer.addPartition(idAndEpoch, topic))).toBe(0)
  expect((await untilIdle(() => producer.endTransaction(idAndEpoch, false))).errorCode).toBe(0)
  // The coordinator takes the next request only when the marker is written.
  expect((await untilIdle(() => producer.endTransaction(idAndEpoch, false))).errorCode).toBe(0)
  const { errorCode } = await untilIdle(() => producer.produce(idAndEpoch, topic, [{ key: 'k', value: 'late' }]))
  return { ...idAndEpoch, errorCode }
}

function suite(cluster: () => { readonly bootstrap: readonly string[] }, checks: Checks): void {
  const staged = (name: string, act: (scene: Scene, context: TestContext) => Promise<void>): void =>
    test.concurrent(name, async (context) => await act(await sceneOn(cluster().bootstrap, context), context))

  describe('the delayed Produce of a failed write is never committed', () => {
    staged('if it arrives before the next term, and it leaves no hanging transaction', async (scene) => {
      const held = await failedWrite(scene)
      await deliver(held)
      expect(await scene.outcomes('late')).not.toContain('open')
      await (await scene.client.acquire(scene.role)).send(oneRecord(scene.guarded, 'next'))
      expect(await scene.outcomes('late')).not.toContain('committed')
    })

    staged('if it arrives in the next term, which has not written to the partition yet', async (scene) => {
      const held = await failedWrite(scene)
      const next = await scene.client.acquire(scene.role)
      const code = await deliver(held)
      await next.send(oneRecord(scene.guarded, 'next'))
      expect({ code, late: await scene.outcomes('late') }).toEqual({ code: 47, late: [] })
    })
  })

  staged('a Produce of a deposed leader is refused', async ({ proxy, first, rival, role, guarded, outcomes }) => {
    const holding = proxy.rule({ api: 'Produce' }, { do: 'hold' })
    const outcome = told(first.send(oneRecord(guarded, 'late')))
    const held = await holding.hit()
    await rival.depose(role)
    const next = await rival.acquire(role)
    expect(await deliver(held)).toBe(47)
    await next.send(oneRecord(guarded, 'next'))
    expect({ said: (await outcome).told, late: await outcomes('late') }).toEqual({ said: 'failed', late: [] })
  })

  // A partition remembers five batches of a producer.
  for (const batches of [0, 6]) {
    staged(`a copy of a committed Produce is not appended ${batches} batches later`, async (scene) => {
      const { proxy, first, guarded, outcomes } = scene
      const { held, said } = await lose(proxy, 'Produce', () => first.send(oneRecord(guarded, 'late')), 'arrive')
      for (let sent = 0; sent < batches; sent++) await first.send(oneRecord(guarded, 'between'))
      await deliver(held)
      // A broker that verifies may now expect the copy's sequence number, and refuse this write with 45.
      const next = await told(first.send(oneRecord(guarded, 'next')))
      expectTruth(await readCommittedLog(scene.bootstrap, guarded), 'next', next.told)
      expect({ said, late: await outcomes('late') }).toEqual({ said: 'done', late: ['committed'] })
    })
  }

  for (const copies of ['arrive', 'are lost'] as const) {
    staged(`a delayed TxnOffsetCommit is refused in the next term (its retries ${copies})`, async (scene) => {
      const { proxy, first, client, role } = scene
      await first.send([], { offsets: offsetOf(scene, 3n) })
      const write = (): Promise<void> => first.transact((open) => open.sendOffsets(offsetOf(scene, 7n)), { timeoutMs })
      const { held, said } = await lose(proxy, 'TxnOffsetCommit', write, copies)
      await client.acquire(role)
      expect({ said, code: await deliver(held), offset: await groupOffset(scene) }).toEqual(
        copies === 'arrive' ? { said: 'done', code: 47, offset: '7' } : { said: 'failed', code: 47, offset: '3' },
      )
    })
  }

  const fate = checks.forgetsOffsets ? "makes the coordinator forget the successor's offset" : 'changes nothing'
  staged(`a refused TxnOffsetCommit within the transaction of a successor ${fate}`, async (scene) => {
    const { proxy, first, rival, role } = scene
    await first.send([], { offsets: offsetOf(scene, 3n) })
    const holding = proxy.rule({ api: 'TxnOffsetCommit' }, { do: 'hold' })
    const outcome = told(first.send([], { offsets: offsetOf(scene, 7n) }))
    const held = await holding.hit()
    await rival.depose(role)
    const next = await rival.acquire(role)
    await next.transact(async (open) => {
      await open.sendOffsets(offsetOf(scene, 9n))
      expect(await deliver(held)).toBe(47)
    })
    // Group coordinators apply markers in order, so the offset of a later commit shows that this one was applied.
    const other = { ...scene, guarded: scene.coordination }
    await next.send([], { offsets: offsetOf(other, 1n) })
    await eventually(async () => expect(await groupOffset(other)).toBe('1'))
    expect((await outcome).told).toBe('failed')
    expect(await groupOffset(scene)).toBe(checks.forgetsOffsets ? '3' : '9')
  })

  staged("a loop repeats no batch after a late TxnOffsetCommit within a successor's transaction", async (scene) => {
    const { proxy, first, rival, role, guarded } = scene
    const nextBatch = async (leadership: Leadership): Promise<{ values: string[]; offsets: GuardedOffsets }> => {
      for await (const { messages, offsets } of leadership.read(guarded, { groupId: role })) {
        return { values: messages.map(({ value }) => String(value)), offsets }
      }
      throw new Error('the loop ended without a batch')
    }
    await first.send(oneRecord(guarded, 'second'), { offsets: (await nextBatch(first)).offsets })
    const { offsets } = await nextBatch(first)
    const holding = proxy.rule({ api: 'TxnOffsetCommit' }, { do: 'hold' })
    const outcome = told(first.send([], { offsets }))
    const held = await holding.hit()
    await rival.depose(role)
    const next = await rival.acquire(role)
    const repeated = await nextBatch(next)
    expect(repeated.values).toEqual(['second'])
    await next.transact(async (open) => {
      await open.send(oneRecord(guarded, 'third'))
      await open.sendOffsets(repeated.offsets)
      expect(await deliver(held)).toBe(47)
    })
    await next.resign()
    expect((await nextBatch(await rival.acquire(role))).values).toEqual(['third'])
    expect((await outcome).told).toBe('failed')
  })

  const seen = checks.records ? 'is refused' : 'hangs, and the next commit makes it visible'
  staged(`a Produce to a partition that has lost its producers ${seen}`, async (scene) => {
    const { bootstrap, guarded, client, role, outcomes } = scene
    const held = await failedWrite(scene)
    const next = await client.acquire(role)
    await remakeTopic(bootstrap, { topic: guarded, numPartitions: 1 })
    await eventually(async () => expect(await outcomes('first')).toEqual([]))
    await deliver(held)
    expect(await outcomes('late')).toEqual(checks.records ? [] : ['open'])
    await next.send(oneRecord(guarded, 'next'))
    expect(await outcomes('late')).toEqual(checks.records ? [] : ['committed'])
  })

  staged(`a Produce that another client of the role has aborted by EndTxn ${seen}`, async (scene, context) => {
    const { bootstrap, guarded, rival, outcomes } = scene
    const role = freshName('shared')
    const producer = await HandMade.open(bootstrap, role)
    context.onTestFinished(() => producer.close())
    expect((await abortedByHand(producer, guarded)).errorCode).toBe(checks.records ? 48 : 0)
    await (await rival.acquire(role)).send(oneRecord(guarded, 'next'))
    expect(await outcomes('late')).toEqual(checks.records ? [] : ['committed'])
  })

  if (!checks.records) {
    staged(
      'a hanging transaction in the coordination topic stops no election, and can be aborted',
      async (scene, context) => {
        const { bootstrap, coordination, first, rival, role } = scene
        const producer = await HandMade.open(bootstrap, freshName('other'))
        context.onTestFinished(() => producer.close())
        const idAndEpoch = await abortedByHand(producer, coordination)
        await first.resign()
        expect((await rival.acquire(role)).term).toBeGreaterThan(first.term)
        expect(outcomesOf(await readCommittedLog(bootstrap, coordination), 'late')).toEqual(['open'])
        // The request of `kafka-transactions.sh abort`.
        expect(await producer.writeMarker(idAndEpoch, coordination, false)).toBe(0)
        expect(outcomesOf(await readCommittedLog(bootstrap, coordination), 'late')).toEqual(['aborted'])
      },
    )
  }

  staged('`verify` reports the writes that the broker does not verify', async ({ rival }) => {
    const findings = (await rival.verify()).filter(({ wanted }) => wanted.includes('verification'))
    const expected = checks.records ? ['info'] : ['warning']
    expect(findings.map(({ severity }) => severity)).toEqual(checks.offsets ? [] : expected)
  })
}

const [records, offsets, forgetsOffsets] = [!isKafkaBefore('3.6'), !isKafkaBefore('3.7'), isKafkaBefore('4.0')]

describeWithKafka(`late writes on Kafka ${chosenKafkaVersion}`, { nodes: 1, transactionVersion: 2 }, (cluster) =>
  suite(cluster, { records, offsets, forgetsOffsets }),
)

if (isLongForm && records) {
  describeWithOwnKafka(
    'late writes where verification is off',
    { nodes: 1, transactionVersion: 0, overrides: { 'transaction.partition.verification.enable': 'false' } },
    (cluster) => suite(cluster, { records: false, offsets: false, forgetsOffsets }),
  )
}
