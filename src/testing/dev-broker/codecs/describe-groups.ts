/** DescribeGroups 0 to 5: members and state of consumer groups. No member is static (KIP-345). */
import type { ServedResponse } from '../../memory/served.js'
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

type DescribedGroup = ServedResponse<'DescribeGroups'> & { readonly groupId: string }

/** The dev broker listens on loopback alone. */
const clientHost = '/127.0.0.1'
const noInstanceId = null
const operationsUnasked = -(2 ** 31)

export const describeGroups: ServerCodec<readonly string[], readonly DescribedGroup[]> = {
  name: 'DescribeGroups',
  apiKey: 15,
  minVersion: 0,
  maxVersion: 5,
  flexibleFrom: 5,
  decodeRequest: (fields, version) => {
    const groupIds = fields.array((groupId) => groupId.string())
    if (version >= 3) fields.boolean() // Whether permissions are asked for, which nobody has or lacks here.
    return groupIds
  },
  serve: (groupIds, { ask }) =>
    inSequence(groupIds, async (groupId) => ({ groupId, ...(await ask({ api: 'DescribeGroups', groupId })) })),
  encodeResponse: (fields, described, version) => {
    if (version >= 1) fields.int32(noThrottle)
    fields.array(described, (group, { errorCode, groupId, state, protocolType, protocolName, members }) => {
      group.int16(errorCode).string(groupId).string(state).string(protocolType).string(protocolName)
      group.array(members, (member, { memberId, clientId, metadata, assignment }) => {
        member.string(memberId)
        if (version >= 4) member.string(noInstanceId)
        member.string(clientId).string(clientHost).bytes(metadata).bytes(assignment).end()
      })
      if (version >= 3) group.int32(operationsUnasked)
      group.end()
    })
  },
}
