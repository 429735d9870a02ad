/**
 * What other servers that speak Kafka's protocol offer and respond, for the frame proxy to put on real Kafka.
 *
 * A profile imitates request versions and error codes, and nothing else of a server.
 */
import { apiKeys, apiName, isFlexible, WireReader, WireWriter } from './wire.js'

export interface ServerProfile {
  /** The newest version, by API key. */
  readonly newest: Readonly<Record<number, number>>
  /** Whether the APIs that `newest` does not name are offered as Kafka offers them. */
  readonly offersOthers: boolean
  readonly hasFeatures: boolean
  /** The error codes that are returned in place of Kafka's. */
  readonly codes: Readonly<Record<number, number>>
}

export type ServerName = 'redpanda' | 'msk-serverless'

export const serverProfiles: Readonly<Record<ServerName, ServerProfile>> = {
  // From `src/v/kafka/server` of redpanda-data/redpanda at 1c6cff34 (20 December 2024), as far as `apiKeys` has names.
  redpanda: {
    newest: {
      [apiKeys.Produce]: 7,
      [apiKeys.Fetch]: 11,
      [apiKeys.ListOffsets]: 4,
      [apiKeys.Metadata]: 8,
      [apiKeys.OffsetCommit]: 8,
      [apiKeys.OffsetFetch]: 7,
      [apiKeys.FindCoordinator]: 3,
      [apiKeys.JoinGroup]: 6,
      [apiKeys.Heartbeat]: 4,
      [apiKeys.LeaveGroup]: 4,
      [apiKeys.SyncGroup]: 4,
      [apiKeys.DescribeGroups]: 5,
      [apiKeys.ListGroups]: 4,
      [apiKeys.SaslHandshake]: 1,
      [apiKeys.ApiVersions]: 3,
      [apiKeys.CreateTopics]: 6,
      [apiKeys.DeleteTopics]: 5,
      [apiKeys.DeleteRecords]: 2,
      [apiKeys.InitProducerId]: 3,
      [apiKeys.AddPartitionsToTxn]: 3,
      [apiKeys.AddOffsetsToTxn]: 1,
      [apiKeys.EndTxn]: 3,
      [apiKeys.TxnOffsetCommit]: 3,
      [apiKeys.DescribeAcls]: 2,
      [apiKeys.CreateAcls]: 2,
      [apiKeys.DescribeConfigs]: 4,
      [apiKeys.AlterConfigs]: 2,
      [apiKeys.SaslAuthenticate]: 2,
      [apiKeys.CreatePartitions]: 3,
      [apiKeys.DeleteGroups]: 2,
      [apiKeys.IncrementalAlterConfigs]: 1,
      [apiKeys.AlterClientQuotas]: 1,
      [apiKeys.DescribeProducers]: 0,
      [apiKeys.DescribeTransactions]: 0,
      [apiKeys.ListTransactions]: 0,
    },
    offersOthers: false,
    hasFeatures: false,
    codes: { 90: 47, 105: -1 },
  },
  // Three of the versions that a user reported on 6 June 2022 (tchiotludo/akhq#1113). They are Kafka 2.8's, so the real
  // service probably lacks DescribeTransactions, which came with 3.0 and which the library requires. `offersOthers`
  // hides that: a suite that passes behind this profile does not show that the library runs on MSK Serverless.
  'msk-serverless': {
    newest: { [apiKeys.Metadata]: 11, [apiKeys.ListOffsets]: 6, [apiKeys.FindCoordinator]: 3 },
    offersOthers: true,
    hasFeatures: true,
    codes: {},
  },
}

/** -1 for an API that is not offered. */
export function newestVersion({ newest, offersOthers }: ServerProfile, apiKey: number): number {
  return newest[apiKey] ?? (offersOthers ? Number.POSITIVE_INFINITY : -1)
}

/** The body of Kafka's response as the server would give it. */
export function responseOf(profile: ServerProfile, apiKey: number, apiVersion: number, body: Buffer): Buffer {
  if (apiKey === apiKeys.ApiVersions) return offeredVersions(profile, apiVersion, body)
  if (Object.keys(profile.codes).length === 0) return body
  const response = Buffer.from(body)
  for (const at of codeOffsets(apiKey, apiVersion, body)) {
    const code = body.readInt16BE(at)
    response.writeInt16BE(profile.codes[code] ?? code, at)
  }
  return response
}

function offeredVersions(profile: ServerProfile, apiVersion: number, body: Buffer): Buffer {
  const reader = new WireReader(body)
  if (reader.int16() !== 0) return body
  const flexible = isFlexible(apiKeys.ApiVersions, apiVersion)
  const ranges = reader[flexible ? 'compactArray' : 'array'](() => {
    const [key, min, max] = [reader.int16(), reader.int16(), reader.int16()]
    if (flexible) reader.tags()
    return { key, min, max: Math.min(max, newestVersion(profile, key)) }
  })
  const writer = new WireWriter().int16(0)
  const offered = ranges.filter(({ min, max }) => min <= max)
  writer[flexible ? 'compactArray' : 'array'](offered, (_, { key, min, max }) => {
    writer.int16(key).int16(min).int16(max)
    if (flexible) writer.tags()
  })
  // The features are the tagged fields behind the throttle time.
  if (flexible && !profile.hasFeatures) return writer.int32(reader.int32()).tags().toBuffer()
  return writer.bytes(reader.bytes(reader.remaining)).toBuffer()
}

/** Where a response about a transactional id has its error codes. Knows the versions up to Redpanda's. */
function codeOffsets(apiKey: number, apiVersion: number, body: Buffer): readonly number[] {
  const reader = new WireReader(body)
  const flexible = isFlexible(apiKey, apiVersion)
  const offsets: number[] = []
  const code = (): void => {
    offsets.push(reader.offset)
    reader.int16()
  }
  const text = (): unknown => (flexible ? reader.compactString() : reader.string())
  const each = (read: () => void): unknown =>
    reader[flexible ? 'compactArray' : 'array'](() => {
      read()
      if (flexible) reader.tags()
    })
  const partitions = (bytesBehindCode: number): unknown =>
    each(() => {
      text()
      each(() => {
        reader.int32()
        code()
        reader.bytes(bytesBehindCode)
      })
    })
  const api = apiName(apiKey)
  if (api === 'Produce' && apiVersion <= 7) partitions(apiVersion >= 5 ? 24 : 16)
  if (api === 'InitProducerId' || api === 'AddOffsetsToTxn' || api === 'EndTxn') return [4]
  if (api === 'AddPartitionsToTxn' || api === 'TxnOffsetCommit') {
    reader.int32()
    partitions(0)
  }
  if (api === 'DescribeTransactions') {
    reader.int32()
    each(() => {
      code()
      text()
      text()
      reader.bytes(22)
      each(() => {
        text()
        reader.compactArray(() => reader.int32())
      })
    })
  }
  return offsets
}
