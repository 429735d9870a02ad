/** Damaged responses of a schema registry, over HTTP. */
import { expect, test } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { avroOrder } from '../../schema-registry/orders.js'
import { StubRegistry } from '../../schema-registry/stub.js'
import { rounds } from '../../support/form.js'
import { fuzz } from './fuzz.js'

const jsonOrder = { type: 'object', properties: { id: { type: 'integer' } }, required: ['id'] }
const ofProtobuf = { protobuf: { encode: () => Buffer.alloc(0), decode: () => ({}) }, messageName: 'a.B.E' }

test('a damaged response gives a codec or an error of the library', async () => {
  const stub = await StubRegistry.start()
  const responses = [
    { id: 1, schema: JSON.stringify(avroOrder), references: [] },
    { id: 1, schema: JSON.stringify(jsonOrder), schemaType: 'JSON' },
    { id: 1, schema: 'package a; message B { map<string, B> c = 1; /* d */ message E {} }', schemaType: 'PROTOBUF' },
  ]
  const decoder = {
    name: 'answers',
    samples: responses.map((response) => Buffer.from(JSON.stringify(response))),
    decode: (bytes: Buffer) => {
      stub.fault = (response) => response.end(bytes)
      return stub.client().codec('orders', bytes.includes('PROTOBUF') ? ofProtobuf : {})
    },
    limitBytes: 16 * 2 ** 20,
    isOwnError: (error: unknown) => isCoordinationError(error),
  }
  const { accepted, refused, faults } = await fuzz(decoder, Number(process.env.SEED ?? 1), rounds(500, 5_000))
  expect(faults).toEqual([])
  expect(Math.min(accepted, refused)).toBeGreaterThan(0)
})

test('references that form a circle are refused', async () => {
  const stub = await StubRegistry.start()
  stub.register('orders', avroOrder, undefined, [{ name: 'Order', subject: 'orders', version: 1 }])
  await expect(stub.client().codec('orders')).rejects.toMatchObject({ code: 'UNSUPPORTED' })
})
