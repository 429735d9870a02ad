/** DescribeConfigs 1 to 4: the configuration of topics, and of the broker that is asked. */
import { code } from '../../memory/codes.js'
import type { ServedResponse } from '../../memory/served.js'
import { type Ask, inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface ConfigResource {
  readonly type: number
  readonly name: string
  /** null = all of them. */
  readonly keys: readonly string[] | null
}

export interface DescribedResource extends ServedResponse<'DescribeConfigs'> {
  readonly resource: ConfigResource
}

const topicResource = 2
const brokerResource = 4
const unknownSource = 0
const unknownType = 0
const noDocumentation = null

export const describeConfigs: ServerCodec<readonly ConfigResource[], readonly DescribedResource[]> = {
  name: 'DescribeConfigs',
  apiKey: 32,
  minVersion: 1,
  maxVersion: 4,
  flexibleFrom: 4,
  decodeRequest: (fields, version) => {
    const resources = fields.array((resource) => {
      const type = resource.int8()
      const name = resource.string()
      const keys = resource.nullableArray((key) => key.string())
      resource.end()
      return { type, name, keys }
    })
    fields.boolean() // Whether synonyms, then documentation, are asked for.
    if (version >= 3) fields.boolean()
    return resources
  },
  serve: (resources, { ask }) =>
    inSequence(resources, async (resource) => ({ resource, ...(await describe(resource, ask)) })),
  encodeResponse: (fields, described, version) => {
    fields.int32(noThrottle).array(described, (writer, { resource, errorCode, errorMessage, configs }) => {
      const { type, name, keys } = resource
      const settings = [...configs].filter(([key]) => keys === null || keys.includes(key))
      writer.int16(errorCode).string(errorMessage).int8(type).string(name)
      writer.array(settings, (setting, [key, value]) => {
        const isReadOnly = false
        const isSensitive = false
        setting.string(key).string(value).boolean(isReadOnly).int8(unknownSource).boolean(isSensitive)
        setting.array([], () => {}) // Synonyms.
        if (version >= 3) setting.int8(unknownType).string(noDocumentation)
        setting.end()
      })
      writer.end()
    })
  },
}

async function describe({ type, name }: ConfigResource, ask: Ask): Promise<ServedResponse<'DescribeConfigs'>> {
  if (type === topicResource) return await ask({ api: 'DescribeConfigs', topic: name })
  if (type === brokerResource && /^\d{1,9}$/.test(name)) {
    return await ask({ api: 'DescribeBrokerConfigs', broker: Number(name) })
  }
  const errorMessage = `the dev broker describes topics and brokers, not type ${type} of name '${name}'`
  return { errorCode: code.invalidRequest, errorMessage, configs: new Map() }
}
