/** JoinGroup 2 to 4: the versions before static members (KIP-345). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readKeptBytes } from './shared-fields.js'

export const joinGroup: ServerCodec<Omit<ServedRequest<'JoinGroup'>, 'clientId'>, ServedResponse<'JoinGroup'>> = {
  name: 'JoinGroup',
  apiKey: 11,
  minVersion: 2,
  maxVersion: 4,
  flexibleFrom: 6,
  decodeRequest: (fields) => ({
    api: 'JoinGroup',
    groupId: fields.string(),
    sessionTimeoutMs: fields.int32(),
    rebalanceTimeoutMs: fields.int32(),
    memberId: fields.string(),
    protocolType: fields.string(),
    protocols: fields.array((protocol) => ({
      name: protocol.string(),
      metadata: readKeptBytes(protocol),
    })),
  }),
  serve: async (request, { ask, clientId }) => await ask<'JoinGroup'>({ ...request, clientId: clientId ?? '' }),
  encodeResponse: (fields, { errorCode, generationId, protocolName, leaderId, memberId, members }) => {
    fields.int32(noThrottle).int16(errorCode).int32(generationId)
    fields.string(protocolName).string(leaderId).string(memberId)
    fields.array(members, (member, one) => {
      member.string(one.memberId).bytes(one.metadata)
    })
  },
}
