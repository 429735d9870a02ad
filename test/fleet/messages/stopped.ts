/** Leaves a message in a fleet's only partition that counts as brought back by a stale replica. */
import { internalsOf } from '../../../src/client/internals.js'
import { encodeWatermark, watermarkKey } from '../../../src/format/fleet/watermark.js'
import type { CoordinationClient } from '../../../src/index.js'
import { topicIdOf } from '../../../src/kafka/requests/source.js'

/** The message has the id `back`, the entity `acme` and the body 30. Call it before a member joins. */
export async function storeStoppedMessage(client: CoordinationClient, fleet: string): Promise<void> {
  await client.prepareTopic({ durable: [fleet], statePartitions: 1, placement: 'partition' })
  const topic = `__coordination_fleet-${fleet}`
  const writer = await client.acquire(`former-${fleet}`)
  const [sent] = await writer.send({ topic, messages: [{ key: '/m/0/back/acme', value: '{"version":0,"body":30}' }] })
  const topicId = topicIdOf(internalsOf(client).services.cluster, topic) ?? ''
  const value = encodeWatermark({ topicId, offset: Number(sent?.offset) + 1, dueAt: Date.now() + 1_000, except: [] })
  await writer.send({ topic, messages: [{ key: watermarkKey, value }] })
  await writer.resign()
}
