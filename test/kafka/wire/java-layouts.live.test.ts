/**
 * Every version of every layout in `messages.ts` against the message classes of Java's client. Java makes up a message,
 * the layout reads it and writes it again, and Java reads that. Both times each field must have Java's value.
 */
import { beforeAll, expect, test } from 'vitest'
import { FieldReader, FieldWriter } from '../../../src/kafka/wire/bytes/fields.js'
import { Reader } from '../../../src/kafka/wire/bytes/reader.js'
import { Writer } from '../../../src/kafka/wire/bytes/writer.js'
import { between, type Field, int16, int32, int64, since, struct } from '../../../src/kafka/wire/protocol/layout.js'
import { type Message, messages } from '../../../src/kafka/wire/protocol/messages.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { askJudge, type Java } from './java-judge.js'

const samples = 20

/** Java's names for the fields that the layouts name otherwise. */
const javaNames: Readonly<Record<string, readonly string[]>> = {
  apis: ['apiKeys'],
  assignment: ['memberAssignment'],
  authorizedOperations: ['topicAuthorizedOperations'],
  configs: ['topicConfigs'],
  errorCode: ['partitionErrorCode'],
  generationId: ['generationIdOrMemberEpoch'],
  groupIds: ['groups', 'groupsNames'],
  groups: ['results'],
  id: ['nodeId'],
  inSyncReplicas: ['isrNodes'],
  isolation: ['isolationLevel'],
  keys: ['coordinatorKeys', 'configurationKeys'],
  leaderEpoch: ['committedLeaderEpoch'],
  leaderId: ['leader'],
  longerThanMs: ['durationFilter'],
  maxLevel: ['maxVersion', 'maxVersionLevel'],
  metadata: ['committedMetadata', 'memberMetadata'],
  minLevel: ['minVersion', 'minVersionLevel'],
  name: ['resourceName', 'resourceNameFilter'],
  offset: ['committedOffset'],
  partition: ['partitionIndex'],
  partitions: ['partitionIndexes', 'numPartitions', 'resultsByPartition'],
  permission: ['permissionType'],
  producerEpoch: ['v3AndBelowProducerEpoch'],
  producerId: ['v3AndBelowProducerId'],
  producerIds: ['producerIdFilters'],
  producers: ['activeProducers'],
  protocolName: ['protocolData'],
  replicas: ['replicaNodes'],
  resources: ['results', 'responses'],
  startTimeMs: ['transactionStartTimeMs'],
  state: ['groupState', 'transactionState'],
  states: ['stateFilters'],
  throttleMs: ['throttleTimeMs'],
  timeoutMs: ['transactionTimeoutMs'],
  topic: ['name', 'topicName'],
  topics: ['responses', 'results', 'topicPartitions', 'v3AndBelowTopics', 'resultsByTopicV3AndBelow'],
  transactionalId: ['v3AndBelowTransactionalId'],
  transactions: ['transactionStates'],
  transactionStart: ['currentTxnStartOffset'],
  type: ['resourceType', 'resourceTypeFilter', 'groupType'],
  types: ['typesFilter'],
  withAuthorizedOperations: ['includeTopicAuthorizedOperations'],
}

interface Subject {
  readonly name: string
  readonly apiKey: number
  readonly version: number
  readonly isFlexible: boolean
  readonly body: 'request' | 'response'
  readonly layout: Field<unknown, never>
}

/** The request and the response in each version, from the lowest to the highest that either side speaks. */
function subjectsOf(name: string, message: Message): Subject[] {
  const { apiKey, sent = [], served = [], flexibleFrom } = message
  const first = Math.min(...sent, ...served)
  const versions = Array.from({ length: Math.max(...sent, ...served) - first + 1 }, (_, index) => first + index)
  return versions.flatMap((version) =>
    (['request', 'response'] as const).flatMap((body) => {
      const layout = message[body]
      return layout === undefined ? [] : [{ name, apiKey, version, isFlexible: version >= flexibleFrom, body, layout }]
    }),
  )
}

const subjects = Object.entries(messages).flatMap(([name, message]) => subjectsOf(name, message))

const head = { throttleMs: int32, errorCode: int16 }
const producerId = since(5, int64, -1n)
const producerEpoch = since(5, int16, -1)
const faults = Object.entries<Partial<Message>>({
  'a field that begins a version early': {
    response: struct({ ...head, producerId: since(4, int64, -1n), producerEpoch }),
  },
  'a field that ends too early': {
    response: struct({ ...head, errorCode: between([0, 4], int16, 0), producerId, producerEpoch }),
  },
  'a missing field': { response: struct({ ...head, producerId }) },
  'two fields of one type in the wrong order': {
    response: struct({ throttleMs: int32, producerEpoch: int16, producerId, errorCode: since(5, int16, -1) }),
  },
  'a field that Kafka does not have': {
    response: struct({ throttleMs: int32, count: int16, producerId, producerEpoch }),
  },
  'a wrong first flexible version': { flexibleFrom: 4 },
  'a wrong API key': { apiKey: 25 },
  'a version that Kafka does not have': { served: [5, 20] },
}).map(([fault, change]) => ({ fault, planted: subjectsOf('EndTxn', { ...messages.EndTxn, ...change }) }))

/** What differs between our values and Java's, in all samples of one subject. */
function differences(pairs: readonly { readonly ours: unknown; readonly java: Java }[]): string[] {
  const found: string[] = []
  const fallbacks = new Map<string, unknown>()
  function compare(ours: unknown, java: Java, path: string): void {
    if (Array.isArray(ours) && Array.isArray(java) && ours.length === java.length) {
      for (const [index, element] of ours.entries()) compare(element, java[index], `${path}[]`)
    } else if (ours?.constructor === Object && java?.constructor === Object) {
      for (const [name, value] of Object.entries(ours)) {
        const javaName = [name, ...(javaNames[name] ?? [])].find((candidate) => candidate in java)
        const place = `${path}.${name}`
        if (javaName !== undefined) compare(value, java[javaName], place)
        // A field that Java's message lacks must have its fallback, which is the same in every sample.
        else if (!fallbacks.has(place)) fallbacks.set(place, value)
        else if (fallbacks.get(place) !== value) found.push(`${place} is none of Java's ${Object.keys(java)}`)
      }
    } else if (asJava(ours, path) !== java) found.push(`${path} is ${ours}, but ${java} for Java`)
  }
  for (const { ours, java } of pairs) compare(ours, java, '')
  return found
}

function asJava(value: unknown, path: string): unknown {
  if (path.endsWith('.topicId')) return Buffer.from(String(value), 'hex').toString('base64url')
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  return typeof value === 'bigint' ? Number(value) : value
}

function readAndWrite({ layout, version, isFlexible }: Subject, hex: string): { ours: unknown; bytes: string } {
  const reader = new FieldReader(new Reader(Buffer.from(hex, 'hex')), isFlexible)
  const ours = layout.read(reader, version)
  reader.expectEnd()
  const writer = new Writer()
  layout.write(new FieldWriter(writer, isFlexible), ours as never, version)
  return { ours, bytes: writer.bytes().toString('hex') }
}

/** Java's objections to each subject. */
async function judge(all: readonly Subject[]): Promise<ReadonlyMap<Subject, ReadonlySet<string>>> {
  const objections = new Map(all.map((subject) => [subject, new Set<string>()]))
  const question = ({ apiKey, version, body }: Subject): object => ({ apiKey, version, body })
  const asked = all.flatMap((subject) => Array<Subject>(samples).fill(subject))
  const made = await askJudge(asked.map(question))
  const read = asked.flatMap((subject, index) => {
    const { name, error, bytes, message } = made[index]
    try {
      if (error !== undefined || name !== subject.name) throw new Error(error ?? `the API key is that of ${name}`)
      return [{ subject, java: message, ...readAndWrite(subject, bytes) }]
    } catch (thrown) {
      objections.get(subject)?.add(`reading: ${thrown}`)
      return []
    }
  })
  const reread = await askJudge(read.map(({ subject, bytes }) => ({ ...question(subject), bytes })))
  const written = read.map((sample, index) => ({ ...sample, java: reread[index].message ?? reread[index].error }))
  for (const [subject, found] of objections) {
    for (const [step, pairs] of Object.entries({ reading: read, writing: written })) {
      for (const text of differences(pairs.filter((pair) => pair.subject === subject))) found.add(`${step}: ${text}`)
    }
  }
  return objections
}

describeWithBrokers("Java's message classes", () => {
  let objections: ReadonlyMap<Subject, ReadonlySet<string>>

  beforeAll(async () => {
    objections = await judge([...subjects, ...faults.flatMap(({ planted }) => planted)])
  })

  test.each(subjects)('agree with the layout of the $body of $name $version', (subject) => {
    expect(objections.get(subject)).toEqual(new Set())
  })

  test('judge both layouts of every message but Produce and Fetch', () => {
    const isJudged = (name: string): boolean =>
      ['request', 'response'].every((body) => subjects.some((one) => one.name === name && one.body === body))
    expect(Object.keys(messages).filter((name) => !isJudged(name))).toEqual(['Produce', 'Fetch'])
  })

  test.each(faults)('control: object to $fault', ({ planted }) => {
    expect(planted.flatMap((subject) => [...(objections.get(subject) ?? [])])).not.toEqual([])
  })
})
