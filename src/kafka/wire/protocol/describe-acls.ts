/** DescribeAcls: every ACL that applies to one topic, by its name, a prefix of it or the wildcard. */
import type { ApiCodec } from './codec.js'

const topicResource = 2
const matchingPatterns = 2
const anything = 1
const allow = 3

export const describeAcls: ApiCodec<'DescribeAcls'> = {
  name: 'DescribeAcls',
  apiKey: 29,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 2,
  encodeRequest: (writer, { topic }) => {
    const anyPrincipal = null
    const anyHost = null
    writer.int8(topicResource).string(topic).int8(matchingPatterns)
    writer.string(anyPrincipal).string(anyHost)
    writer.int8(anything).int8(anything).end() // Operation and permission.
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const errorCode = reader.int16()
    const errorMessage = reader.nullableString()
    const bindings = reader.array((resource) => {
      resource.int8()
      resource.string()
      resource.int8()
      const acls = resource.array((acl) => {
        const principal = acl.string()
        acl.string() // Host.
        const operation = acl.int8()
        const isAllowed = acl.int8() === allow
        acl.end()
        return { principal, operation, isAllowed }
      })
      resource.end()
      return acls
    })
    reader.end()
    return { throttleMs, response: { errorCode, errorMessage, bindings: bindings.flat() } }
  },
}
