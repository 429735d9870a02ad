/** A role whose last transaction the broker cannot finish: who is told, and that the campaign goes on until it passes. */

import { expect, test } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { nextLoopIteration } from '../../../src/base/runtime.js'
import { parseRole } from '../../../src/format/names.js'
import { transactionKey } from '../../../src/kafka/requests/coordinator.js'
import type { FetchedBatch, ProducedBatch } from '../../../src/kafka/requests/record-types.js'
import { settingsOf } from '../../../src/options/settings.js'
import { Campaign } from '../../../src/roles/campaign/campaign.js'
import { OnePassCampaign } from '../../../src/roles/campaign/one-pass-campaign.js'
import { WedgeDetector } from '../../../src/roles/term/wedge-detector.js'
import { openServices } from '../../../src/services/services.js'
import type { Logger } from '../../../src/telemetry/diagnostics.js'
import { diagnosticsTo } from '../../../src/telemetry/diagnostics.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { silentLogger } from '../../support/logger.js'
import { ScriptedConnection } from '../../support/scripted-connection.js'

const node = { id: 1, host: 'one', port: 9092 }
const role = parseRole('controller')

/** A log of one partition that takes plain records, and a coordinator that is stuck in `state`. */
function stuckCluster(runtime: ManualClock, state: { current: string; startTimeMs?: bigint }): ScriptedConnection {
  const log: FetchedBatch[] = []
  const readers: (() => void)[] = []
  const append = (batch: ProducedBatch): bigint => {
    const baseOffset = BigInt(log.length)
    log.push({
      baseOffset,
      lastOffset: baseOffset,
      partitionLeaderEpoch: 0,
      producerId: batch.producerId,
      producerEpoch: batch.producerEpoch,
      transactional: batch.transactional,
      logAppendTime: false,
      maxTimestamp: 0n,
      control: undefined,
      records: batch.records.map((record) => ({ ...record, offset: baseOffset })),
    })
    for (const wake of readers.splice(0)) wake()
    return baseOffset
  }
  return new ScriptedConnection(runtime)
    .always('Metadata', ({ request }) => ({
      brokers: [node],
      clusterId: 'c',
      controllerId: 1,
      topics: request.topics.map((topic) => ({
        errorCode: 0,
        topic,
        partitions: [{ errorCode: 0, partition: 0, leaderId: 1, leaderEpoch: 0, replicas: [1], inSyncReplicas: [1] }],
      })),
    }))
    .always('DescribeConfigs', { errorCode: 0, errorMessage: null, configs: new Map([['cleanup.policy', 'compact']]) })
    .always('FindCoordinator', { errorCode: 0, errorMessage: null, node })
    .always('ApiVersions', { errorCode: 0, apis: [], features: new Map([['transaction.version', 2]]) })
    .always('ListOffsets', ({ request }) => ({
      partitions: request.partitions.map(({ partition, at }) => ({
        partition,
        errorCode: 0,
        offset: at === 'latest' ? BigInt(log.length) : 0n,
        leaderEpoch: 0,
      })),
    }))
    .always('Fetch', async ({ request }) => {
      const offset = request.partitions[0]?.offset ?? 0n
      if (offset >= BigInt(log.length)) await new Promise<void>((wake) => readers.push(wake))
      const batches = log.slice(Number(offset))
      const highWatermark = BigInt(log.length)
      return {
        errorCode: 0,
        partitions: [{ partition: 0, errorCode: 0, highWatermark, logStartOffset: 0n, batches }],
      }
    })
    .always('Produce', ({ request }) => ({
      topics: request.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition, batch }) => ({
          partition,
          errorCode: 0,
          baseOffset: append(batch),
          errorMessage: null,
          recordErrors: [],
        })),
      })),
    }))
    .always('DescribeTransactions', ({ request }) => ({
      transactions: request.transactionalIds.map((transactionalId) => ({
        errorCode: 0,
        transactionalId,
        state: state.current,
        timeoutMs: 30_000,
        startTimeMs: state.startTimeMs ?? 0n,
        producerId: 7n,
        producerEpoch: 3,
        topics: [{ topic: 'commands', partitions: [2] }],
      })),
    }))
}

async function campaignOf(state: { current: string }) {
  const runtime = new ManualClock()
  const connection = stuckCluster(runtime, state)
  const warnings: { readonly fields: object; readonly message: string }[] = []
  const logger: Logger = { ...silentLogger, warn: (fields, message) => warnings.push({ fields, message }) }
  const settings = settingsOf({ kafka: {}, runtime, partitions: 1 })
  const services = openServices(settings, connection, diagnosticsTo(logger))
  const opening = services.log({ expiresAt: runtime.monotonicNow() + 10_000 })
  await nextLoopIteration()
  const abort = new AbortController()
  const health = { failed: () => undefined, succeeded: () => undefined, waits: () => undefined }
  const context = { services, log: await opening, role, policy: settings.policy, signal: abort.signal, health }
  return { runtime, connection, warnings, context, abort, close: () => services.close() }
}

const wedgeWarnings = (warnings: readonly { readonly message: string }[]): readonly string[] =>
  warnings.map(({ message }) => message).filter((message) => message.includes('commands-2'))

test('a campaign warns once of a wedge, goes on, and bumps the epoch when it has passed', async () => {
  const state = { current: 'PrepareAbort' }
  const { runtime, connection, warnings, context, abort, close } = await campaignOf(state)
  connection.always('InitProducerId', { errorCode: 0, producerId: 7n, producerEpoch: 4 })
  const outcome = new Campaign(context, { logsAsStandby: false }).run().catch((error: unknown) => error)

  await runtime.advance(4_000)
  expect(connection.of('DescribeTransactions').length).toBeGreaterThan(10)
  expect(wedgeWarnings(warnings)).toEqual([])

  await runtime.advance(10_000)
  expect(wedgeWarnings(warnings)).toHaveLength(1)
  expect(connection.of('InitProducerId')).toEqual([])

  state.current = 'CompleteAbort'
  await runtime.advanceUntil(() => connection.of('InitProducerId').length > 0, 2_000)
  abort.abort(new Error('the test is over'))
  close()
  await runtime.advance(60_000)
  expect(await outcome).toBeInstanceOf(Error)
})

test('a campaign retries quickly again once the wedged transaction has another state', async () => {
  const state = { current: 'PrepareEpochFence' }
  const { runtime, connection, warnings, context, abort, close } = await campaignOf(state)
  connection.always('InitProducerId', { errorCode: 51, producerId: -1n, producerEpoch: -1 })
  const outcome = new Campaign(context, { logsAsStandby: false }).run().catch((error: unknown) => error)
  const lookups = (): number => connection.of('DescribeTransactions').length
  await runtime.advance(8_000)
  expect(wedgeWarnings(warnings)).toHaveLength(1)

  const whileWedged = lookups()
  state.current = 'PrepareAbort'
  await runtime.advance(1_500)
  expect(lookups() - whileWedged).toBeGreaterThan(10)
  abort.abort()
  await runtime.settle(outcome)
  close()
})

test('a single attempt rejects with WEDGED, naming the partitions', async () => {
  const { runtime, context, close } = await campaignOf({ current: 'PrepareCommit' })
  const outcome = new OnePassCampaign(context, { callsRoll: false }).run().catch((error: unknown) => error)

  await runtime.advance(7_000)

  const error = await outcome
  expect(isCoordinationError(error, 'WEDGED') ? error.partitions : error).toEqual(['commands-2'])
  close()
})

test('a single attempt outwaits a coordinator that finishes one transaction after another', async () => {
  const state = { current: 'PrepareCommit', startTimeMs: 0n }
  const { runtime, connection, context, abort, close } = await campaignOf(state)
  connection.always('InitProducerId', { errorCode: 0, producerId: 7n, producerEpoch: 4 })
  const outcome = new OnePassCampaign(context, { callsRoll: false }).run().catch((error: unknown) => error)
  for (; state.startTimeMs < 7_000n; state.startTimeMs += 1_000n) await runtime.advance(1_000)

  state.current = 'CompleteCommit'
  await runtime.advance(2_000)
  expect(connection.of('InitProducerId')).not.toEqual([])
  abort.abort(new Error('the test is over'))
  close()
  await runtime.advance(60_000)
  expect(await outcome).not.toMatchObject({ code: 'WEDGED' })
})

test('each wedge of a term is told of, and none is the cause of what the broker finishes soon', async () => {
  const state = { current: 'PrepareCommit' }
  const runtime = new ManualClock()
  const connection = stuckCluster(runtime, state)
  connection.always('EndTxn', () => ({ errorCode: state.current === 'PrepareCommit' ? 51 : 0 }))
  const services = openServices(settingsOf({ kafka: {}, runtime }), connection, diagnosticsTo(undefined))
  const told: Error[] = []
  const watch = new WedgeDetector(services, role, new AbortController().signal, (error) => told.push(error))
  const attempted = { operation: 'Write', resource: 'the role' }
  const deadline = { expiresAt: runtime.monotonicNow() + 600_000 }
  const request = { api: 'EndTxn', transactionalId: role, producerId: 7n, producerEpoch: 3, committed: true } as const
  const ended = async (afterMs: number): Promise<void> => {
    state.current = 'PrepareCommit'
    watch.start(30_000)
    const ending = services.coordinators
      .ask<'EndTxn'>(transactionKey(role), 'work', request, (it) => it.errorCode, attempted, deadline)
      .finally(() => watch.stop())
    await runtime.advance(afterMs)
    if (afterMs < 5_000) expect(watch.error).toBeUndefined()
    state.current = 'CompleteCommit'
    await runtime.advance(1_000)
    await ending
  }
  await ended(8_000)
  expect(told).toHaveLength(1)
  await ended(500)
  await ended(8_000)
  expect(told).toHaveLength(2)
  services.close()
})
