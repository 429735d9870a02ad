/** DescribeConfigs: the effective configuration of one topic, or of the broker that is asked. */

import type { ApiResponse } from '../../requests/api-table.js'
import type { FieldReader, FieldWriter } from '../bytes/fields.js'
import type { ApiCodec, Decoded } from './codec.js'
import { onlyOne } from './responses.js'

const layout = { apiKey: 32, minVersion: 3, maxVersion: 4, flexibleFrom: 4 } as const
const topicResource = 2
const brokerResource = 4

export const describeConfigs: ApiCodec<'DescribeConfigs'> = {
  name: 'DescribeConfigs',
  ...layout,
  encodeRequest: (writer, { topic }) => encodeResource(writer, topicResource, topic),
  decodeResponse: decodeResource,
}

export const describeBrokerConfigs: ApiCodec<'DescribeBrokerConfigs'> = {
  name: 'DescribeBrokerConfigs',
  ...layout,
  encodeRequest: (writer, { broker }) => encodeResource(writer, brokerResource, String(broker)),
  decodeResponse: decodeResource,
}

function encodeResource(writer: FieldWriter, type: number, name: string): void {
  writer.array([name], (_, resource) => {
    writer.int8(type).string(resource)
    writer.array(null, () => {}).end() // A null list of names asks for every setting.
  })
  const includeSynonyms = false
  const includeDocumentation = false
  writer.boolean(includeSynonyms).boolean(includeDocumentation).end()
}

function decodeResource(reader: FieldReader): Decoded<ApiResponse<'DescribeConfigs'>> {
  const throttleMs = reader.int32()
  const results = reader.array((result) => {
    const errorCode = result.int16()
    const errorMessage = result.nullableString()
    result.int8()
    result.string()
    const configs = new Map<string, string | null>()
    result.array((config) => {
      const name = config.string()
      configs.set(name, config.nullableString())
      const readOnlySourceAndSensitive = 3
      config.skip(readOnlySourceAndSensitive)
      config.array((synonym) => {
        synonym.string()
        synonym.nullableString()
        synonym.int8()
        synonym.end()
      })
      config.int8()
      config.nullableString()
      config.end()
    })
    result.end()
    return { errorCode, errorMessage, configs }
  })
  reader.end()
  return { throttleMs, response: onlyOne('resource', results) }
}
