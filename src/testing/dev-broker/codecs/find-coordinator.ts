/**
 * FindCoordinator 0 to 4: the broker that coordinates a group or a transactional id; from version 4 on of many keys at
 * once.
 */
import type { Node } from '../../../kafka/requests/api-table.js'
import { NoResponse, noThrottle, type ServerCodec } from '../server-codec.js'

type KeyType = 'group' | 'transaction'

export interface CoordinatorQuestion {
  readonly keyType: KeyType
  readonly keys: readonly string[]
}

export interface Coordinator {
  readonly key: string
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly node: Node
}

const group = 0
const transaction = 1
const batchedFrom = 4

export const findCoordinator: ServerCodec<CoordinatorQuestion, readonly Coordinator[]> = {
  name: 'FindCoordinator',
  apiKey: 10,
  minVersion: 0,
  maxVersion: 4,
  flexibleFrom: 3,
  decodeRequest: (fields, version) => {
    if (version >= batchedFrom) {
      const keyType = keyTypeOf(fields.int8())
      const keys = fields.array((key) => key.string())
      return { keyType, keys }
    }
    const keys = [fields.string()]
    const keyType = keyTypeOf(version >= 1 ? fields.int8() : group)
    return { keyType, keys }
  },
  serve: async ({ keyType, keys }, { ask, advertised }) => {
    const [key] = keys
    // Use the single-key request where possible, because only its response has an error message.
    if (key !== undefined && keys.length === 1) {
      const { node, ...rest } = await ask({ api: 'FindCoordinator', keyType, key })
      return [{ key, ...rest, node: advertised(node) }]
    }
    const { coordinators } = await ask({ api: 'FindCoordinators', keyType, keys })
    return coordinators.map(({ node, ...rest }) => ({ ...rest, errorMessage: null, node: advertised(node) }))
  },
  encodeResponse: (fields, coordinators, version) => {
    if (version >= 1) fields.int32(noThrottle)
    if (version >= batchedFrom) {
      fields.array(coordinators, (coordinator, { key, errorCode, errorMessage, node }) => {
        coordinator.string(key).int32(node.id).string(node.host).int32(node.port)
        coordinator.int16(errorCode).string(errorMessage).end()
      })
    } else {
      const [coordinator] = coordinators
      if (coordinator === undefined) throw new Error('a coordinator was asked for, and none was answered')
      fields.int16(coordinator.errorCode)
      if (version >= 1) fields.string(coordinator.errorMessage)
      fields.int32(coordinator.node.id).string(coordinator.node.host).int32(coordinator.node.port)
    }
  },
}

function keyTypeOf(number: number): KeyType {
  if (number === group) return 'group'
  if (number === transaction) return 'transaction'
  throw new NoResponse(
    'close',
    `FindCoordinator of the key type ${number} is not served, only 0 (group) and 1 (transaction)`,
  )
}
