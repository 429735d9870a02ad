/** Quotas of a real cluster. They act on every client of it, so the cluster must belong to the test. */
import { WireConnection, WireWriter } from './wire.js'

/** Limits the bytes that each client id may produce in a second on one broker; undefined takes the limit away. */
export function limitProducers(broker: string, bytesPerSecond: number | undefined): Promise<void> {
  return limit(broker, 'client-id', 'producer_byte_rate', bytesPerSecond)
}

/** As `limitProducers`, for the bytes that each client id may fetch. */
export function limitConsumers(broker: string, bytesPerSecond: number | undefined): Promise<void> {
  return limit(broker, 'client-id', 'consumer_byte_rate', bytesPerSecond)
}

/** Limits the connections that each address may open in a second. Kafka averages over 10 s, so it allows a burst. */
export function limitNewConnections(broker: string, perSecond: number): Promise<void> {
  return limit(broker, 'ip', 'connection_creation_rate', perSecond)
}

async function limit(
  broker: string,
  entityType: 'client-id' | 'ip',
  setting: string,
  perSecond: number | undefined,
): Promise<void> {
  const connection = await WireConnection.open(broker)
  const value = Buffer.alloc(8)
  value.writeDoubleBE(perSecond ?? 0)
  const everyEntity = null
  const validateOnly = false
  const body = new WireWriter().compactArray([entityType], (entry, type) =>
    entry
      .compactArray([type], (entity, name) => entity.compactString(name).compactString(everyEntity).tags())
      .compactArray([setting], (operation, quota) =>
        operation
          .compactString(quota)
          .bytes(value)
          .boolean(perSecond === undefined)
          .tags(),
      )
      .tags(),
  )
  try {
    const response = await connection.request('AlterClientQuotas', 1, body.boolean(validateOnly).tags().toBuffer())
    response.int32()
    const [code] = response.compactArray((entry) => {
      const errorCode = entry.int16()
      entry.compactString()
      entry.compactArray((entity) => {
        entity.compactString()
        entity.compactString()
        entity.tags()
      })
      entry.tags()
      return errorCode
    })
    if (code !== 0) throw new Error(`AlterClientQuotas responded with ${code}`)
  } finally {
    connection.close()
  }
}
