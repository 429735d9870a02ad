/** An order, with its schema in both languages. */
export interface Order {
  readonly id: number
  readonly customer: { readonly address: { readonly zip: string } }
}

export const order = (id: number): Order => ({ id, customer: { address: { zip: '04109' } } })

export function avroRecord(name: string, types: Record<string, unknown>, ...more: readonly object[]): object {
  const fields = Object.entries(types).map(([field, type]) => ({ name: field, type }))
  return { type: 'record', name, fields: [...fields, ...more] }
}

export const avroCustomer: object = avroRecord('Customer', { address: avroRecord('Address', { zip: 'string' }) })
const avroFields = { id: 'long', customer: avroCustomer }
export const avroOrder: object = avroRecord('Order', avroFields)
export const avroOrderWithNote: object = avroRecord('Order', avroFields, { name: 'note', type: 'string', default: '-' })

export const jsonObject = (properties: object): object => ({
  type: 'object',
  properties,
  required: Object.keys(properties),
})

export const jsonOrder: object = jsonObject({
  id: { type: 'number' },
  customer: jsonObject({ address: jsonObject({ zip: { type: 'string' } }) }),
})

/** A body in Confluent's wire format. */
export function framed(schemaId: number, body: string | Uint8Array): Buffer {
  const head = Buffer.alloc(5)
  head.writeInt32BE(schemaId, 1)
  return Buffer.concat([head, Buffer.from(body)])
}
