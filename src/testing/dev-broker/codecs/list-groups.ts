/** ListGroups 0 to 3: the groups that this broker coordinates. */
import type { ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'

export const listGroups: ServerCodec<undefined, ServedResponse<'ListGroups'>> = {
  name: 'ListGroups',
  apiKey: 16,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 3,
  decodeRequest: () => undefined,
  serve: async (_, { ask }) => await ask({ api: 'ListGroups' }),
  encodeResponse: (fields, { errorCode, groups }, version) => {
    if (version >= 1) fields.int32(noThrottle)
    fields.int16(errorCode).array(groups, (group, { groupId, protocolType }) => {
      group.string(groupId).string(protocolType).end()
    })
  },
}
