/** The memory of batches is used again. Over real sockets, that must never change what is written. */
import { connect } from 'node:net'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { startDevBroker } from '../../src/testing/index.js'
import { rounds } from '../support/form.js'
import { kafkaAt } from '../support/kafkajs.js'

test.each([
  ['is used again after its response', false],
  ['stays as it is if a socket may still hold it (I9, unknown outcome)', true],
])("a batch's memory %s", async (_, isCut) => {
  await using broker = await startDevBroker()
  broker.cluster.createTopic('orders', { partitions: 1 })
  const handedOver: { readonly bytes: Buffer; readonly copy: Buffer }[] = []
  const kafka = kafkaAt(broker.bootstrap, {
    socketFactory: ({ host, port, onConnect }) => {
      const socket = connect({ host, port }, onConnect)
      const write = socket.write.bind(socket)
      socket.write = (bytes: Buffer): boolean => {
        if (bytes.length > 50_000) handedOver.push({ bytes, copy: Buffer.from(bytes) })
        return write(bytes)
      }
      return socket
    },
  })
  await using client = new CoordinationClient({ kafka })
  const leadership = await client.acquire('pump')
  // A garbage collection may empty the pool between two sends, so there are several chances.
  for (const name of 'abcde') {
    if (isCut) broker.cluster.rule({ api: 'Produce' }, { do: 'cut' })
    await leadership.send({ topic: 'orders', messages: [{ value: name.repeat(60_000) }] })
  }
  expect(handedOver).toHaveLength(isCut ? 10 : 5)
  expect(handedOver.every(({ bytes, copy }) => bytes.equals(copy))).toBe(isCut)
})

const text = fc.string({ unit: 'grapheme', maxLength: 8 })
const message = fc.record({
  // A compacted topic refuses a record without a key.
  key: fc.option(text, { freq: 30 }),
  value: fc.option(fc.tuple(text, fc.constantFrom(1, 1, 40, 1_500)).map(([part, times]) => part.repeat(times))),
  header: fc.option(text),
  partition: fc.option(fc.nat(2), { nil: undefined }),
  isBytes: fc.boolean(),
})
const call = fc.record({
  messages: fc.array(message, { maxLength: 4 }),
  fault: fc.constantFrom(...Array<undefined>(20), 'cut' as const, 'cutAnswer' as const),
  isAwaited: fc.nat(7).map((one) => one === 0),
})

test('a call is committed as it was made, at its positions and in order, or not at all', async () => {
  await using broker = await startDevBroker()
  const { cluster } = broker
  let run = 0
  await fc.assert(
    fc.asyncProperty(
      fc.array(call, { maxLength: 40, size: 'max' }),
      fc.constantFrom(2_000, 2 ** 25),
      async (calls, maxQueuedBytes) => {
        const topic = `orders-${run++}`
        cluster.createTopic(topic, {
          partitions: 3,
          configs: { 'cleanup.policy': 'compact', 'max.message.bytes': '60000' },
        })
        await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap }, maxQueuedBytes })
        const leadership = await client.acquire(topic)
        const sends = []
        for (const { messages, fault, isAwaited } of calls) {
          const rule = fault && cluster.rule({ api: 'Produce' }, { do: fault })
          const given = messages.map(({ key, value, header, partition, isBytes }) => {
            const field = (content: string | null) => (isBytes && content !== null ? Buffer.from(content) : content)
            return { key: field(key), value: field(value), headers: { own: field(header) }, partition }
          })
          const sent = leadership
            .send({ topic, messages: given })
            .catch((error: { readonly code: string }) => error.code)
          for (const { key, value, headers } of given) {
            for (const field of [key, value, headers.own]) if (field instanceof Buffer) field.fill('?')
          }
          sends.push(sent.finally(() => rule?.remove()))
          if (isAwaited) await sent
        }
        const outcomes = await Promise.all(sends)
        await leadership.resign()
        const expected = calls.flatMap(({ messages }, index) => {
          const positions = outcomes[index] ?? []
          if (messages.some(({ key }) => key === null)) expect(positions).toBeTypeOf('string')
          if (typeof positions === 'string') return []
          return messages.map(({ key, value, header, partition }, at) => {
            const position = positions[at]
            return { partition: partition ?? position?.partition, offset: position?.offset, key, value, header }
          })
        })
        const found = cluster.committed(topic).map(({ partition, offset, key, value, headers }) => {
          expect(Object.keys(headers)).toEqual(['own', 'mandate-role', 'mandate-term', 'mandate-token'])
          const header = headers.own && String(headers.own)
          return { partition, offset, key: key && String(key), value: value && String(value), header }
        })
        const byPartition = <T extends { readonly partition: number | undefined }>(list: readonly T[]): T[] =>
          list.toSorted((one, other) => (one.partition ?? 0) - (other.partition ?? 0))
        expect(byPartition(found)).toEqual(byPartition(expected))
      },
    ),
    { numRuns: rounds(15, 500) },
  )
}, 600_000)
