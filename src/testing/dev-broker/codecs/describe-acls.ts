/** DescribeAcls 1 and 2, for topics. Any other request gets the response of a cluster without an authorizer. */
import type { AclBinding } from '../../../kafka/requests/api-table.js'
import { code } from '../../memory/codes.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'

export interface AclFilter {
  readonly resourceType: number
  readonly resourceName: string | null
}

export interface AclResponse {
  readonly resourceName: string
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly bindings: readonly AclBinding[]
}

const topicResource = 2
const literalPattern = 3
const allow = 3
const deny = 2
const anyHost = '*'

export const describeAcls: ServerCodec<AclFilter, AclResponse> = {
  name: 'DescribeAcls',
  apiKey: 29,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 2,
  decodeRequest: (fields) => {
    const resourceType = fields.int8()
    const resourceName = fields.nullableString()
    fields.int8() // Pattern type.
    fields.nullableString() // Principal and host.
    fields.nullableString()
    fields.int8() // Operation and permission.
    fields.int8()
    return { resourceType, resourceName }
  },
  async serve({ resourceType, resourceName }, { ask }) {
    if (resourceType !== topicResource || resourceName === null) {
      const errorMessage = 'the dev broker has no authorizer'
      return { resourceName: '', errorCode: code.securityDisabled, errorMessage, bindings: [] }
    }
    return { resourceName, ...(await ask({ api: 'DescribeAcls', topic: resourceName })) }
  },
  encodeResponse: (fields, { resourceName, errorCode, errorMessage, bindings }) => {
    fields.int32(noThrottle).int16(errorCode).string(errorMessage)
    fields.array(bindings.length === 0 ? [] : [bindings], (resource, acls) => {
      resource.int8(topicResource).string(resourceName).int8(literalPattern)
      resource.array(acls, (acl, { principal, operation, isAllowed }) => {
        acl
          .string(principal)
          .string(anyHost)
          .int8(operation)
          .int8(isAllowed ? allow : deny)
          .end()
      })
      resource.end()
    })
  },
}
