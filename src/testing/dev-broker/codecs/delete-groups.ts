/** DeleteGroups 0 to 2: groups with the offsets that they committed. */
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface DeletedGroup {
  readonly groupId: string
  readonly errorCode: number
}

export const deleteGroups: ServerCodec<readonly string[], readonly DeletedGroup[]> = {
  name: 'DeleteGroups',
  apiKey: 42,
  minVersion: 0,
  maxVersion: 2,
  flexibleFrom: 2,
  decodeRequest: (fields) => fields.array((groupId) => groupId.string()),
  serve: (groupIds, { ask }) =>
    inSequence(groupIds, async (groupId) => ({ groupId, ...(await ask({ api: 'DeleteGroups', groupId })) })),
  encodeResponse: (fields, deleted) => {
    fields.int32(noThrottle).array(deleted, (writer, { groupId, errorCode }) => {
      writer.string(groupId).int16(errorCode).end()
    })
  },
}
