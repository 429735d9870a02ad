/**
 * AlterConfigs 0 to 2, of topics. The settings of a broker are refused, as Kafka refuses those that cannot change while
 * it runs.
 */
import { code } from '../../memory/codes.js'
import type { ServedResponse } from '../../memory/served.js'
import { type Ask, inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface AlteredResource {
  readonly type: number
  readonly name: string
  readonly settings: readonly (readonly [name: string, value: string | null])[]
}

export interface AlterConfigsQuestion {
  readonly resources: readonly AlteredResource[]
  readonly validateOnly: boolean
}

export interface AlterConfigsResponse extends ServedResponse<'AlterConfigs'> {
  readonly resource: AlteredResource
}

const topicResource = 2

export const alterConfigs: ServerCodec<AlterConfigsQuestion, readonly AlterConfigsResponse[]> = {
  name: 'AlterConfigs',
  apiKey: 33,
  minVersion: 0,
  maxVersion: 2,
  flexibleFrom: 2,
  decodeRequest: (fields) => {
    const resources = fields.array((resource) => {
      const type = resource.int8()
      const name = resource.string()
      const settings = resource.array((setting) => {
        const read = [setting.string(), setting.nullableString()] as const
        setting.end()
        return read
      })
      resource.end()
      return { type, name, settings }
    })
    const validateOnly = fields.boolean()
    return { resources, validateOnly }
  },
  serve: ({ resources, validateOnly }, { ask }) =>
    inSequence(resources, async (resource) => ({ resource, ...(await alter(resource, validateOnly, ask)) })),
  encodeResponse: (fields, responses) => {
    fields.int32(noThrottle).array(responses, (writer, { resource: { type, name }, errorCode, errorMessage }) => {
      writer.int16(errorCode).string(errorMessage).int8(type).string(name).end()
    })
  },
}

async function alter(
  { type, name, settings }: AlteredResource,
  validateOnly: boolean,
  ask: Ask,
): Promise<ServedResponse<'AlterConfigs'>> {
  if (type !== topicResource) {
    const errorMessage = `the dev broker alters topics, not type ${type} of name '${name}'`
    return { errorCode: code.invalidRequest, errorMessage }
  }
  const configs = new Map(settings.flatMap(([key, value]) => (value === null ? [] : [[key, value] as const])))
  if (configs.size < settings.length) {
    return { errorCode: code.invalidRequest, errorMessage: 'a setting has no value, or is given twice' }
  }
  return await ask({ api: 'AlterConfigs', topic: name, configs, validateOnly })
}
