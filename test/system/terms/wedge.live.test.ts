/**
 * What WRITE on a topic of the leader's is enough for, since every consumer can see a producer id: one record in the leader's name wedges its
 * role, ends its term, or swallows its next record. Nothing false counts as a lease, and each has its way out.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { Leadership } from '../../../src/index.js'
import { diagnosticChannelName } from '../../../src/index.js'
import { tell } from '../../support/form.js'
import type { HandMadeRecord, ProducerIdAndEpoch } from '../../support/hand-made.js'
import { HandMade, idAndEpochOf } from '../../support/hand-made.js'
import { batchesOf, leaseRecord, makeTopic } from '../../support/hand-writer.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { LiveClients } from '../../support/live.js'
import { describeRoles } from '../../support/lookup.js'
import { who } from './who.js'

const lease = { leaseMs: 3_000, renewIntervalMs: 1_000, staggerMs: 500 }
const highestEpoch = 32_767
/** The message of a wedge comes after five seconds. */
const longestWedgeMs = 10 * 5_000

/** An idempotent batch in the name of `idAndEpoch`, outside any transaction, as whoever may WRITE on the topic can send it. */
async function forgeAs(
  bootstrap: readonly string[],
  idAndEpoch: ProducerIdAndEpoch,
  topic: string,
  record: HandMadeRecord,
  baseSequence: number = 0,
): Promise<bigint> {
  const wire = await HandMade.open(bootstrap, 'none')
  try {
    const produce = (): ReturnType<HandMade['produce']> =>
      wire.produce(idAndEpoch, topic, [record], { transactional: false, baseSequence })
    let response = await produce()
    // INVALID_TXN_STATE: the marker of the leader's last transaction is not written yet.
    while (response.errorCode === 48) response = await produce()
    const { errorCode, baseOffset } = response
    expect(errorCode).toBe(0)
    return baseOffset
  } finally {
    wire.close()
  }
}

const idAndEpochOfLeader = (leadership: Leadership): ProducerIdAndEpoch => idAndEpochOf(leadership.token.toString())
const recordOf = (value: string): { value: string }[] => [{ value }]

describe.each(kinds())('on $name, one record', ({ name: kindName, kind }) => {
  describeWithOwnKafka('in the name of the leader', kind, (cluster) => {
    test('with the highest epoch wedges the role: WEDGED points to the runbook, and its remedies work', async () => {
      const { bootstrap, nodes } = cluster()
      await using clients = new LiveClients(bootstrap, lease)
      const [topic, guarded] = [
        await makeTopic(clients.kafka),
        await makeTopic(clients.kafka, { 'cleanup.policy': 'delete' }),
      ]
      const role = freshName('role')
      const first = await clients.watched('first', { topic }).client.acquire(role)
      await first.send({ topic: guarded, messages: recordOf('true') })
      await forgeAs(bootstrap, { ...idAndEpochOfLeader(first), producerEpoch: highestEpoch }, guarded, {
        key: null,
        value: 'poison',
      })
      await expect(first.send({ topic: guarded, messages: recordOf('refused') })).rejects.toMatchObject({
        code: 'FENCED',
      })
      while (!first.signal.aborted) await delay(20)

      const waiting = clients.watched('waiting', { topic, leaseMs: 30_000 })
      const waits = waiting.client.acquire(role)
      waits.catch(() => undefined)
      const asked = clients.watched('asked', { topic })
      const askedAt = performance.now()
      let refusal: unknown
      // Before the lease has expired there is nothing to try.
      do refusal = await asked.client.tryAcquire(role).catch((error: unknown) => error)
      while (refusal === undefined)
      const toldMs = performance.now() - askedAt
      expect(refusal).toMatchObject({ code: 'WEDGED', role, partitions: [`${guarded}-0`] })
      expect(String(refusal)).toMatch(/runbook/)
      expect(toldMs).toBeLessThan(longestWedgeMs)
      expect((await describeRoles(bootstrap, role)).state).toMatch(/^Prepare/)
      while (!waiting.warnings.some((message) => message.includes(`${guarded}-0`))) await delay(20)
      tell(`${kindName}: a wedge was told after ${toldMs.toFixed(0)} ms`)

      // The first remedy: another role. Neighbours were never held up.
      await (await asked.client.acquire(freshName('role'))).renew()

      // The second: the poisoned topic deleted and made again, and the coordinator's state loaded afresh.
      const admin = clients.kafka.admin()
      await admin.connect()
      await admin.deleteTopics({ topics: [guarded] })
      await admin.disconnect()
      const [node] = nodes
      await node?.stop()
      await node?.start()
      const again = await waits
      expect(again.term).toBeGreaterThan(first.term)
      await again.renew()
    })

    test('with the next epoch ends its term, and the role goes on', async () => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap, lease)
      const topic = await makeTopic(clients.kafka)
      const role = freshName('role')
      const leader = clients.watched('leader', { topic })
      const leadership = await leader.client.acquire(role)
      const idAndEpoch = idAndEpochOfLeader(leadership)
      const forged = { ...idAndEpoch, producerEpoch: idAndEpoch.producerEpoch + 1 }
      const offset = await forgeAs(bootstrap, forged, topic, leaseRecord(role, forged, { member: 'mallory' }))
      await expect(leadership.renew()).rejects.toMatchObject({ code: 'FENCED' })
      const watcher = clients.watched('watcher', { topic })
      expect(await watcher.client.describe(role)).not.toMatchObject({ holder: 'mallory' })
      expect(watcher.reports).toContainEqual({ event: 'foreign-record', role, offset })
      const next = await leader.client.acquire(role)
      await next.renew()
      expect(next.term).toBeGreaterThan(leadership.term)
    })

    test('with its token and next sequence number makes the broker drop one renewal, and the lease stays valid', async () => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap, { ...lease, leaseMs: 60_000, renewIntervalMs: 20_000 })
      const topic = await makeTopic(clients.kafka)
      const role = freshName('role')
      const leadership = await clients.watched('leader', { topic }).client.acquire(role)
      const idAndEpoch = idAndEpochOfLeader(leadership)
      const watcher = clients.watched('watcher', { topic })
      const before = who(await watcher.client.describe(role))
      const written = async (): Promise<number> =>
        (await batchesOf(clients.kafka, topic)).batches
          .filter(
            ({ producerId, transactional, control }) =>
              producerId === idAndEpoch.producerId && transactional && !control,
          )
          .reduce((count, { records }) => count + records.length, 0)
      const count = await written()
      let renewed = 0
      const note = (message: unknown): void => {
        if ((message as { role: string }).role === role) renewed += 1
      }
      subscribe(diagnosticChannelName('renewed'), note)
      const offset = await forgeAs(
        bootstrap,
        idAndEpoch,
        topic,
        leaseRecord(role, idAndEpoch, { member: 'mallory' }),
        count,
      )
      // It renews once for having seen that, and twice for us; the first of these is taken for the forgery sent again.
      await leadership.renew()
      await leadership.renew()
      expect(renewed).toBeGreaterThan(1)
      // The renewal of its own may come last.
      await expect.poll(async () => (await written()) - renewed, { timeout: 120_000 }).toBe(count - 1)
      unsubscribe(diagnosticChannelName('renewed'), note)
      expect(who(await watcher.client.describe(role))).toEqual(before)
      expect(watcher.reports).toEqual([{ event: 'foreign-record', role, offset }])
      expect(await clients.watched('rival', { topic }).client.tryAcquire(role)).toBeUndefined()
      expect(leadership.signal.aborted).toBe(false)
    })

    test('with its token and next sequence number makes the broker drop one guarded record, as docs/operations/security.md says', async () => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap, { ...lease, leaseMs: 60_000, renewIntervalMs: 20_000 })
      const [topic, guarded] = [
        await makeTopic(clients.kafka),
        await makeTopic(clients.kafka, { 'cleanup.policy': 'delete' }),
      ]
      const leadership = await clients.watched('leader', { topic }).client.acquire(freshName('role'))
      const send = async (value: string): Promise<bigint | undefined> =>
        (await leadership.send({ topic: guarded, messages: [{ value }] }))[0]?.offset
      await send('first')
      const forged = { key: null, value: 'forged' }
      const offset = await forgeAs(bootstrap, idAndEpochOfLeader(leadership), guarded, forged, 1)
      expect(await send('swallowed'), 'the broker responds with the place of the forgery').toBe(offset)
      await send('last')
      const { batches } = await batchesOf(clients.kafka, guarded)
      const records = batches.filter(({ control }) => control === undefined).flatMap((batch) => batch.records)
      expect(records.map(({ value }) => Buffer.from(value ?? '').toString())).toEqual(['first', 'forged', 'last'])
    })
  })
})
