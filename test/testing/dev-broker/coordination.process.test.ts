/**
 * This library over the dev broker, as an application has it: through kafkajs's sockets, with leases, guarded writes, hand-overs,
 * and brokers that die and return.
 */
import type { EachBatchHandler } from 'kafkajs'
import { afterEach, describe, expect, test } from 'vitest'
import { CoordinationClient, isCoordinationError } from '../../../src/index.js'
import type { DevBroker } from '../../../src/testing/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { startReservedBroker } from '../../support/reserved-broker.js'

const cleanUps: (() => Promise<unknown>)[] = []

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp()
})

async function start(options: { brokers?: number; transactionVersion?: 0 | 2 } = {}): Promise<DevBroker> {
  const broker = await startReservedBroker(options)
  cleanUps.push(() => broker.close())
  broker.cluster.createTopic('commands', { partitions: 2 })
  broker.cluster.createTopic('measurements')
  return broker
}

function member(broker: DevBroker, memberId: string): CoordinationClient {
  const client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), memberId })
  cleanUps.push(() => client.close())
  return client
}

const values = async (broker: DevBroker): Promise<readonly (string | undefined)[]> =>
  (await readCommittedLog(broker.bootstrap, 'commands')).map(({ value, outcome }) => `${value} ${outcome}`)

describe.each([0, 2] as const)('at transaction.version %i', (transactionVersion) => {
  test('a role is led, written under, handed over and refused to its old leader', async () => {
    const broker = await start({ transactionVersion })
    const [first, second] = [member(broker, 'first'), member(broker, 'second')]

    const leadership = await first.acquire('controller')
    const next = second.acquire('controller')
    const sent = await Promise.all(
      Array.from({ length: 20 }, (_, n) =>
        leadership.send({ topic: 'commands', messages: [{ partition: 0, value: `${n}` }] }),
      ),
    )
    await leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'commands', messages: [{ partition: 1, value: 'both' }] })
      await transaction.sendOffsets({
        consumerGroupId: 'group',
        topics: [{ topic: 'measurements', partitions: [{ partition: 0, offset: '42' }] }],
      })
    })
    await leadership.renew()
    await expect(
      leadership.transact(async (transaction) => {
        await transaction.send({ topic: 'commands', messages: [{ partition: 1, value: 'given up' }] })
        throw new Error('on second thoughts')
      }),
    ).rejects.toThrow('on second thoughts')
    expect(await first.describe('controller')).toMatchObject({ state: 'held', holder: 'first', current: true })

    expect(await leadership.resign()).toBe('resigned')
    const successor = await next
    expect(successor.term > leadership.term).toBe(true)
    await successor.send({ topic: 'commands', messages: [{ partition: 0, value: 'successor' }] })
    await expect(leadership.send({ topic: 'commands', messages: [{ value: 'late' }] })).rejects.toSatisfy((error) =>
      isCoordinationError(error, 'RESIGNED'),
    )
    expect(await second.checkToken('controller', leadership.token.toString())).toBe('superseded')

    const records = await readCommittedLog(broker.bootstrap, 'commands')
    const committed = records.filter(({ outcome }) => outcome === 'committed')
    expect(committed.map(({ value }) => value?.toString())).toEqual([
      ...Array.from({ length: 20 }, (_, n) => `${n}`),
      'successor',
      'both',
    ])
    expect(committed.slice(0, 20).map(({ offset }) => offset)).toEqual(sent.map(([position]) => position?.offset))
    expect(committed.map((record) => headerText(record, 'mandate-token'))).toEqual([
      ...Array.from({ length: 20 }, () => leadership.token.toString()),
      successor.token.toString(),
      leadership.token.toString(),
    ])
    expect(records.filter(({ outcome }) => outcome === 'aborted').map(({ value }) => value?.toString())).toEqual([
      'given up',
    ])
  })
})

test('a leader that is deposed by an operator is told, and its write is refused', async () => {
  const broker = await start()
  const [leader, operator] = [member(broker, 'leader'), member(broker, 'operator')]
  const leadership = await leader.acquire('controller')
  await operator.depose('controller')
  await expect(leadership.send({ topic: 'commands', messages: [{ value: 'late' }] })).rejects.toSatisfy((error) =>
    isCoordinationError(error, 'FENCED'),
  )
  expect(leadership.signal.aborted).toBe(true)
  expect(await values(broker)).toEqual([])
})

test('a response that the cluster loses is asked again, and the write is done once', async () => {
  const broker = await start()
  const leadership = await member(broker, 'leader').acquire('controller')
  const rule = broker.cluster.rule({ api: 'Produce' }, { do: 'cutAnswer' })
  await leadership.send({ topic: 'commands', messages: [{ partition: 0, value: 'once' }] })
  expect(rule.treated).toHaveLength(1)
  expect(await values(broker)).toEqual(['once committed'])
})

test('a leader goes on when each broker in turn stops and returns', async () => {
  const broker = await start({ brokers: 3 })
  const leadership = await member(broker, 'leader').acquire('controller')
  // Whoever sends to a topic for the first time asks a broker how many partitions it has, and fails if that one goes just then.
  await leadership.send({ topic: 'commands', messages: [{ partition: 0, value: 'with all' }] })
  const written = ['with all']
  for (const nodeId of [1, 2, 3]) {
    broker.cluster.stopBroker(nodeId)
    await leadership.send({ topic: 'commands', messages: [{ partition: 0, value: `without ${nodeId}` }] })
    broker.cluster.startBroker(nodeId)
    await leadership.send({ topic: 'commands', messages: [{ partition: 0, value: `again with ${nodeId}` }] })
    written.push(`without ${nodeId}`, `again with ${nodeId}`)
  }
  expect(leadership.signal.aborted).toBe(false)
  expect(await values(broker)).toEqual(written.map((value) => `${value} committed`))
})

test('the offsets that a kafkajs consumer has not committed are committed with the records', async () => {
  const broker = await start()
  const leadership = await member(broker, 'first').acquire('controller')
  const kafka = kafkaAt(broker.bootstrap)
  await leadership.send({ topic: 'measurements', messages: ['1', '2', '3'].map((value) => ({ value })) })
  const consumerGroupId = 'controller'
  const consumer = kafka.consumer({ groupId: consumerGroupId, maxWaitTimeInMs: 50 })
  cleanUps.push(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'measurements', fromBeginning: true })
  const places: unknown[] = []
  await new Promise<void>((resolve, reject) => {
    const eachBatch: EachBatchHandler = async ({ batch, resolveOffset, uncommittedOffsets }) => {
      for (const { value, offset } of batch.messages) {
        resolveOffset(offset)
        const record = { topic: 'commands', messages: [{ partition: 0, value }] }
        await leadership.send(record, { offsets: { consumerGroupId, ...uncommittedOffsets() } }).catch(reject)
        places.push(...broker.cluster.committedOffsets(consumerGroupId))
      }
      resolve()
    }
    consumer.run({ autoCommit: false, eachBatch }).catch(reject)
  })
  expect(await values(broker)).toEqual(['1 committed', '2 committed', '3 committed'])
  // With the last message of a batch, kafkajs steps over the marker behind it.
  expect(places).toMatchObject([1n, 2n, 4n].map((offset) => ({ topic: 'measurements', partition: 0, offset })))
  await leadership.send([], { offsets: { consumerGroupId, topics: [] } })
})

test('fifty clients at once are served by one broker', async () => {
  const broker = await start()
  const tokens = await Promise.all(
    Array.from({ length: 50 }, async (_, n) => {
      const leadership = await member(broker, `member-${n}`).acquire(`role-${n}`)
      await leadership.send({ topic: 'commands', messages: [{ partition: n % 2, value: `${n}` }] })
      return leadership.token.toString()
    }),
  )
  expect(new Set(tokens).size).toBe(50)
  const committed = await values(broker)
  expect(committed.toSorted()).toEqual(Array.from({ length: 50 }, (_, n) => `${n} committed`).toSorted())
})
