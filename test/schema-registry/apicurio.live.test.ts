/** Codecs on a real registry and a real broker. The last test freezes and kills the registry. */
import { SchemaRegistry as PlainClient } from '@kafkajs/confluent-schema-registry'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { SchemaRegistry } from '../../src/schema-registry/index.js'
import { describeUnless } from '../support/describe-unless.js'
import { rounds } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { kinds } from '../support/kinds.js'
import { readCommittedLog } from '../support/raw-log.js'
import { missingServer, type Server, startServer } from '../support/servers.js'
import { makeTopics } from '../support/topics.js'
import { apicurio } from './apicurio.js'
import { avroCustomer, avroOrder, avroOrderWithNote, avroRecord, jsonOrder, type Order, order } from './orders.js'
import { startConfluent, type Written } from './protobuf/judge.js'
import * as shop from './protobuf/shop.js'

let server: Server
let url: string
const patientRegistry = (): SchemaRegistry => new SchemaRegistry({ url, timeoutMs: 120_000 })

async function register(subject: string, schema: object, more: object = {}): Promise<void> {
  const response = await fetch(`${url}/subjects/${subject}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/vnd.schemaregistry.v1+json' },
    body: JSON.stringify({ schema: JSON.stringify(schema), ...more }),
  })
  expect(response.status, await response.text()).toBe(200)
}

async function stage(brokers: readonly string[]) {
  const topic = freshName('orders')
  await makeTopics(brokers, [{ topic, numPartitions: 1 }])
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  onTestFinished(() => client.close())
  const values = async () =>
    (await readCommittedLog(brokers, topic))
      .filter(({ outcome }) => outcome === 'committed')
      .map(({ value }) => Buffer.from(value ?? []))
  return { topic, client, values, leadership: await client.acquire(freshName('shop')) }
}

describeUnless(missingServer(apicurio), 'Apicurio Registry', () => {
  for (const { name, kind } of kinds()) describeWithKafka(name, kind, suite)
})

function suite(cluster: () => { readonly bootstrap: readonly string[] }): void {
  beforeAll(async () => {
    server = await startServer(apicurio)
    url = `http://${server.address}/apis/ccompat/v7`
    // The port opens before the storage is ready.
    await vi.waitUntil(async () => (await fetch(`${url}/subjects`)).ok, { timeout: 120_000 })
    await register('customer', avroCustomer)
  })
  afterAll(() => server.stop())

  const references = [{ name: 'Customer', subject: 'customer', version: 1 }]
  test.each([
    ['Avro', avroOrder, {}],
    ['Avro with a reference', avroRecord('Order', { id: 'long', customer: 'Customer' }), { references }],
    ['JSON Schema', jsonOrder, { schemaType: 'JSON' }],
  ])('a leader and an entity write %s that the plain client reads', async (_, schema, more) => {
    const { topic, client, values, leadership } = await stage(cluster().bootstrap)
    await register(topic, schema, more)
    const codec = await patientRegistry().codec<Order>(topic)
    const fleet = new Fleet({
      client,
      name: freshName('tenants'),
      address: 'http://127.0.0.1:3000',
      start: () => undefined,
    })
    await fleet.join()
    await using tenant = await fleet.open('acme')
    const orders = [1, 2, 3].map(order)
    for (const writer of [leadership, tenant]) {
      await Promise.all(orders.map((value) => writer.send({ topic, messages: [{ value }], codec })))
    }
    const written = await values()
    for (const reader of [new PlainClient({ host: url }), patientRegistry()]) {
      expect(await Promise.all(written.map((value) => reader.decode(value)))).toEqual([...orders, ...orders])
    }
  })

  test('a running reader follows a new version, and a codec keeps its own shape', async () => {
    await register('evolving', avroOrder)
    const reader = patientRegistry()
    const first = await reader.codec('evolving')
    await register('evolving', avroOrderWithNote)
    const second = await patientRegistry().codec('evolving')
    const noted = { ...order(1), note: 'fragile' }
    expect(await reader.decode(second.encode(noted))).toEqual(noted)
    expect(await first.decode(second.encode(noted))).toEqual(order(1))
    expect(await second.decode(first.encode(order(1)))).toEqual({ ...order(1), note: '-' })
    expect((await reader.codec('evolving', { version: 1 })).schemaId).toBe(first.schemaId)
  })

  test.each(['text', 'descriptors'])(
    "Protobuf that is registered as %s has the bytes of Confluent's serializer",
    async (form) => {
      const { topic, values, leadership } = await stage(cluster().bootstrap)
      const judge = await startConfluent()
      onTestFinished(() => judge.stop())
      const subject = `${topic}-value`
      const registers = form === 'descriptors'
      const imported = { name: 'money.proto', subject: 'money-text', version: 1 }
      if (!registers) await register(imported.subject, {}, { schemaType: 'PROTOBUF', schema: shop.money })
      for (const text of [shop.v1, shop.v2]) {
        if (!registers) await register(subject, {}, { schemaType: 'PROTOBUF', schema: text, references: [imported] })
        const task = { text, name: 'shop.Order.Line', topic, url }
        const { hex } = await judge.ask<Written>({ ...task, do: 'write', value: shop.line, registers })
        for (const { ofLine } of shop.libraries) {
          const pinned = await patientRegistry().codec(subject, { ...ofLine, version: 1 })
          expect(await pinned.decode(Buffer.from(hex, 'hex'))).toMatchObject(shop.line)
          const codec = await patientRegistry().codec(subject, ofLine)
          await leadership.send({ topic, messages: [{ value: shop.line }], codec })
        }
        const written = (await values()).slice(-shop.libraries.length).map((value) => value.toString('hex'))
        // Their deserializer needs each schema as a descriptor, which Apicurio fails to serve. So the bytes are compared.
        expect(written).toEqual(shop.libraries.map(() => hex))
      }
    },
  )

  const ofUnknownSchema = Buffer.of(0, 0, 9, 9, 9)
  test('an unknown subject or id is not worth a retry', async () => {
    const unknown = { code: 'REGISTRY', status: 404, retriable: false }
    await expect(patientRegistry().codec('unknown')).rejects.toMatchObject(unknown)
    await expect(patientRegistry().decode(ofUnknownSchema)).rejects.toMatchObject(unknown)
  })

  test('a leader writes and reads on in its term while the registry is frozen, and then dead', async () => {
    const { topic, values, leadership } = await stage(cluster().bootstrap)
    await register(topic, avroOrder)
    const registry = patientRegistry()
    const codec = await registry.codec<Order>(topic)
    // In the long form each outage lasts longer than the lease.
    const impatient = new SchemaRegistry({ url, timeoutMs: rounds(500, 31_000) })
    for (const [id, signal] of (['SIGSTOP', 'SIGKILL'] as const).entries()) {
      server.signal(signal)
      await leadership.send({ topic, messages: [{ value: order(id) }], codec })
      expect(await registry.decode((await values())[id])).toEqual(order(id))
      await expect(impatient.decode(ofUnknownSchema)).rejects.toMatchObject({ code: 'REGISTRY', retriable: true })
      await leadership.renew()
    }
  })
}
