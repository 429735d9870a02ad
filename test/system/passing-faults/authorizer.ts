/** Refuses requests as Kafka's authorizer does when one ACL is missing. The cluster in memory has no ACLs. */
import { code } from '../../../src/testing/memory/codes.js'
import { refusalOf } from '../../../src/testing/memory/refusal.js'
import type { KafkaRequest, ServedResponse } from '../../../src/testing/memory/served.js'

type Operation = 'READ' | 'WRITE' | 'DESCRIBE' | 'DESCRIBE_CONFIGS'

export interface Denial {
  readonly type: 'topic' | 'group' | 'id'
  /** Default: every resource of the type. */
  readonly name?: string
  readonly operations: readonly Operation[]
}

export type Pass = (request: KafkaRequest) => Promise<ServedResponse>

const errorCodes = { topic: code.topicAuthorizationFailed, group: 30, id: code.transactionalIdAuthorizationFailed }

/** What each request needs on the resources that it names. */
const needs: Partial<Record<KafkaRequest['api'], Partial<Record<Denial['type'], Operation>>>> = {
  Metadata: { topic: 'DESCRIBE' },
  ListOffsets: { topic: 'DESCRIBE' },
  Fetch: { topic: 'READ' },
  DescribeProducers: { topic: 'READ' },
  DescribeConfigs: { topic: 'DESCRIBE_CONFIGS' },
  Produce: { topic: 'WRITE', id: 'WRITE' },
  AddPartitionsToTxn: { topic: 'WRITE', id: 'WRITE' },
  InitProducerId: { id: 'WRITE' },
  EndTxn: { id: 'WRITE' },
  DescribeTransactions: { id: 'DESCRIBE' },
  AddOffsetsToTxn: { id: 'WRITE', group: 'READ' },
  TxnOffsetCommit: { id: 'WRITE', group: 'READ', topic: 'READ' },
  OffsetCommit: { group: 'READ', topic: 'READ' },
  OffsetFetch: { group: 'DESCRIBE' },
  DescribeGroups: { group: 'DESCRIBE' },
  ConsumerGroupDescribe: { group: 'DESCRIBE' },
  StreamsGroupDescribe: { group: 'DESCRIBE' },
}

/** The response that refuses the request or a part of it. Undefined if the denial does not concern the request. */
export function refused(denial: Denial, request: KafkaRequest, pass: Pass): Promise<ServedResponse> | undefined {
  const { type, name, operations } = denial
  const needed =
    'keyType' in request ? request.keyType === keyTypes[type] && 'DESCRIBE' : (needs[request.api]?.[type] ?? false)
  if (needed === false || !operations.includes(needed)) return undefined
  const whole = (): Promise<ServedResponse> => Promise.resolve(refusalOf(request, errorCodes[type]))
  if (type !== 'topic') return whole()
  if ('topic' in request) return request.topic === name ? whole() : undefined
  if (!('topics' in request)) return undefined
  const topics: readonly (string | { readonly topic: string })[] = request.topics ?? []
  const denied = topics.filter((one) => (typeof one === 'string' ? one : one.topic) === name)
  if (denied.length === 0) return undefined
  const only = (some: typeof topics): KafkaRequest => ({ ...request, topics: some }) as KafkaRequest
  const others = only(topics.filter((one) => !denied.includes(one)))
  // Kafka adds no partition to a transaction if it refuses one. It serves the allowed topics of other requests.
  const isAllOrNothing = request.api === 'AddPartitionsToTxn'
  const isServed = !isAllOrNothing && (denied.length < topics.length || request.api === 'Metadata')
  const rest = isServed ? pass(others) : Promise.resolve(refusalOf(others, code.operationNotAttempted))
  return rest.then((response) => merged(response, refusalOf(only(denied), errorCodes.topic)))
}

const keyTypes = { group: 'group', id: 'transaction', topic: undefined }

function merged(response: ServedResponse, refusal: ServedResponse): ServedResponse {
  if (!('topics' in response && 'topics' in refusal)) throw new Error('the responses list no topics')
  return { ...response, topics: [...response.topics, ...refusal.topics] } as ServedResponse
}
