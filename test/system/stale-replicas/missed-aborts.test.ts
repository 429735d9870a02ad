/** A replica has missed abort markers. On the cluster in memory, whose Fetch responses are altered for its readers. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Fleet } from '../../../src/fleet/index.js'
import { fleetPartitions } from '../../../src/format/fleet/topic.js'
import { parseMemberId } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import type { FetchedBatch, ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { evictionRecord, fleet as name } from '../../fleet/fleet-member.js'
import { interposed } from '../../support/interposed.js'
import {
  clock,
  cluster,
  failure,
  newClient,
  until,
  useCluster,
  watchedClient,
  withDelays,
} from '../../support/memory.js'

useCluster({ ...withDelays, brokers: 3 })

const [fleetTopic, stateTopic] = ['__coordination_fleet', `__coordination_fleet-${name}`]
const fleetPartition = rolePartition(name, fleetPartitions)
const durable = { initial: () => ({ balance: 0 }), partitions: 1 }

/** The cluster, with these fields in each abort marker. */
function withAborts(fields: Partial<FetchedBatch>): ConnectableCluster {
  return interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    if (request.api !== 'Fetch') return response
    const partitions = (response as ApiResponse<'Fetch'>).partitions.map((one) => ({
      ...one,
      batches: one.batches.map((batch) => (batch.control === 'abort' ? { ...batch, ...fields } : batch)),
    }))
    return { ...response, partitions }
  })
}

async function join(memberId: string, kafka: ConnectableCluster = cluster) {
  const { client, warnings } = watchedClient({ memberId, kafka })
  const fleet = new Fleet({ client, name, placement: 'here', durable })
  await clock.settle(fleet.join())
  return { fleet, warnings }
}

const sentBy = (memberId: string, api: 'Produce' | 'EndTxn') => ({
  when: ({ request }: ArrivedRequest) => request.api === api && request.transactionalId === `${name}/${memberId}`,
})

/** How many rows with this text in their keys the log has, aborted ones included. */
const rowsOf = (text: string): number =>
  cluster
    .batches(fleetTopic, fleetPartition)
    .flatMap(({ records }) => records)
    .filter(({ key }) => Buffer.from(key ?? []).includes(text)).length

async function loseClaim(commitDelayMs = 0) {
  const startedAt = clock.monotonicNow()
  const [owner, loser] = [await join('owner'), await join('loser')]
  // The first check of the replicas comes at 10 s, while a delayed commit is still open.
  await clock.advance(9_300 - (clock.monotonicNow() - startedAt))
  cluster.rule(sentBy('loser', 'Produce'), { do: 'delay', ms: 200 })
  const losing = loser.fleet.open('acme').catch((error: unknown) => error)
  await clock.advance(50)
  cluster.rule(sentBy('owner', 'EndTxn'), { do: 'delay', ms: commitDelayMs })
  const owned = await clock.settle(owner.fleet.open('acme'))
  expect(await clock.settle(losing)).toMatchObject({ code: 'NOT_OWNER' })
  await clock.settle(loser.fleet.leave())
  expect(rowsOf('acme')).toBe(2)
  return { ...owner, owned }
}

async function writeAndAbort(topic: string, partition: number, record: ProducedRecord): Promise<void> {
  const { producer } = termOf(await clock.settle(newClient().acquire('writer')))
  const aborting = producer.runTransaction(async (transaction, deadline) => {
    await transaction.send([{ topic, partition, records: [record] }], deadline)
    throw new Error('abort')
  })
  expect(await failure(aborting)).toMatchObject({ message: 'abort' })
}

async function stayAway(): Promise<void> {
  cluster.stopBroker(3)
  await clock.advance(90_000)
  cluster.startBroker(3)
}

async function expectOneOwner(): Promise<void> {
  const { fleet } = await join('newcomer', withAborts({ control: 'commit' }))
  expect(await failure(fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'owner' })
}

describe('a lost claim', () => {
  test.each([
    ['at once', 0, 0],
    ['only after 45 s', 45_000, 0],
    ["after an abort that came before the winner's commit", 0, 1_500],
  ])('hides no owner if a replica is out of sync %s', async (_, inSyncMs, commitDelayMs) => {
    const { fleet, owned, warnings } = await loseClaim(commitDelayMs)
    await clock.advance(inSyncMs)
    await stayAway()
    await expectOneOwner()
    expect(rowsOf('acme')).toBe(3)
    expect((await clock.settle(fleet.open('acme'))).term).toBe(owned.term)
    expect([owned.signal.aborted, warnings]).toEqual([false, []])
  })

  test('hides no owner whose first rewrite is refused, although the replica is back by the next', async () => {
    const { warnings } = await loseClaim()
    const when = ({ request }: ArrivedRequest) =>
      request.api === 'Produce' && request.topics.some(({ topic }) => topic === fleetTopic)
    const refusal = cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 87 })
    cluster.stopBroker(3)
    await until(() => warnings.some((text) => text.includes('Could not rewrite fleet records')), 30_000)
    refusal.remove()
    cluster.startBroker(3)
    await clock.advance(15_000)
    await expectOneOwner()
  })

  test('causes no write while all replicas are in sync, or when one leaves minutes later', async () => {
    await loseClaim()
    const before = [rowsOf('acme'), rowsOf('owner')]
    await clock.advance(120_000)
    await stayAway()
    expect([rowsOf('acme'), rowsOf('owner')]).toEqual(before)
  })
})

test('an aborted eviction hides no owner', async () => {
  await clock.settle((await join('owner')).fleet.open('acme'))
  await writeAndAbort(fleetTopic, fleetPartition, evictionRecord(parseMemberId('owner')))
  await stayAway()
  await expectOneOwner()
})

describe('an aborted update', () => {
  async function abortUpdate(): Promise<void> {
    const { fleet } = await join('first')
    const wallet = await clock.settle(fleet.open('acme'))
    await clock.settle(wallet.update((state) => (state.balance = 7)))
    await clock.settle(wallet.close().then(() => fleet.leave()))
    const record = { key: Buffer.from('acme'), value: Buffer.from('{"balance":1007}'), headers: [], timestamp: 0n }
    await writeAndAbort(stateTopic, 0, record)
  }

  async function exported(kafka: ConnectableCluster): Promise<string> {
    const lines: string[] = []
    const options = { isLive: true, timeoutMs: 5_000, write: async (text: string) => void lines.push(text) }
    await exportFleet(internalsOf(watchedClient({ kafka }).client), name, options)
    return lines.join('')
  }

  test('ends at an empty marker for a load and an export, with a warning', async () => {
    await abortUpdate()
    const stale = withAborts({ control: 'other', isEmptyMarker: true })
    expect(await clock.settle(exported(stale))).toMatch(/acme.*balance\\?":7\b/)
    const { fleet, warnings } = await join('second', stale)
    const wallet = await clock.settle(fleet.open('acme'))
    expect(await clock.settle(wallet.update(({ balance }) => balance))).toBe(7)
    expect(warnings).toEqual([expect.stringMatching(/tenants-0 on broker \d is stale.*stale-replicas.md/)])
  })

  test('that the broker leaves open at an empty marker fails an export with the runbook', async () => {
    await abortUpdate()
    const offset = cluster.batches(stateTopic, 0).findLast(({ records }) => records.length > 0)?.baseOffset
    const stale = interposed(withAborts({ control: 'other', isEmptyMarker: true }), async ({ request }, pass) => {
      const isOfStable = request.api === 'ListOffsets' && 'isolation' in request
      return { ...(await pass()), ...(isOfStable && { partitions: [{ partition: 0, errorCode: 0, offset }] }) }
    })
    const message = expect.stringMatching(`cannot be exported.* offset ${offset} .*stale-replicas.md`)
    expect(await failure(exported(stale))).toMatchObject({ code: 'TRANSPORT', message })
  })

  test('stays open at a control batch of an unknown type, and the error names the runbook', async () => {
    await abortUpdate()
    const message = expect.stringContaining('runbooks.md#hanging-transactions')
    expect(await failure(exported(withAborts({ control: 'other' })))).toMatchObject({ code: 'TRANSPORT', message })
  })
})
