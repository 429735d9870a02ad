/** The one table of Kafka's codes against kafka-clients' own list, and what each flow makes of the codes it rests on. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import type { ApiName } from '../../../src/kafka/requests/api-table.js'
import type { Disposition } from '../../../src/kafka/requests/error-table.js'
import { dispositionOf, kafkaErrorName, refusalError } from '../../../src/kafka/requests/error-table.js'
import { projectPath } from '../../support/project-root.js'

interface KafkaError {
  readonly code: number
  readonly name: string
  readonly retriable: boolean
}

const kafkaErrors: readonly KafkaError[] = JSON.parse(
  readFileSync(projectPath('test/kafka/requests/kafka-errors.json'), 'utf8'),
)

const apis: readonly ApiName[] = [
  'ApiVersions',
  'Metadata',
  'FindCoordinator',
  'FindCoordinators',
  'InitProducerId',
  'AddPartitionsToTxn',
  'AddOffsetsToTxn',
  'Produce',
  'EndTxn',
  'TxnOffsetCommit',
  'Fetch',
  'ListOffsets',
  'DescribeTransactions',
  'CreateTopics',
  'DescribeConfigs',
  'DescribeBrokerConfigs',
  'ListTransactions',
  'DescribeProducers',
  'DescribeAcls',
]

/** Retriable in Kafka's words, and yet no repetition helps us: each with the reason. */
const permanentThoughRetriable: ReadonlyMap<number, string> = new Map([
  [84, 'a response to ElectLeaders, which is never sent'],
  [122, 'share groups are never used'],
  [123, 'share groups are never used'],
  [133, 'share groups are never used'],
])

describe('the error table', () => {
  test('has every code of kafka-clients and no other, by the same name', () => {
    const everyInt16 = Array.from({ length: 2 ** 16 }, (_, index) => index - 2 ** 15)
    const known = everyInt16.map(kafkaErrorName).filter((name) => !name.startsWith('unknown Kafka error'))
    expect(known.toSorted()).toEqual(kafkaErrors.map(({ code, name }) => `${name} (${code})`).toSorted())
  })

  test('treats no retriable Kafka error as permanent, except those listed with a reason', () => {
    const permanent = kafkaErrors
      .filter(({ code, retriable }) => retriable && apis.some((api) => dispositionOf(api, code) === 'permanent'))
      .map(({ code }) => code)
    expect(permanent).toEqual([...permanentThoughRetriable.keys()])
  })

  test('treats no error as success, except TOPIC_ALREADY_EXISTS from CreateTopics', () => {
    const taken = kafkaErrors.flatMap(({ code }) =>
      apis.filter((api) => code !== 0 && dispositionOf(api, code) === 'ok').map((api) => `${api} ${code}`),
    )
    expect(taken).toEqual(['CreateTopics 36'])
  })

  test.each<[ApiName, readonly number[], Disposition]>([
    ['AddPartitionsToTxn', [47, 49, 90], 'fenced'],
    ['AddOffsetsToTxn', [47, 49, 90], 'fenced'],
    ['Produce', [47, 49, 90], 'fenced'],
    ['EndTxn', [47, 49, 90], 'fenced'],
    ['TxnOffsetCommit', [47, 49, 90], 'fenced'],
    ['InitProducerId', [47, 49, 90], 'fenced'],
    ['InitProducerId', [51], 'retry-now'],
    ['AddPartitionsToTxn', [51], 'retry-now'],
    ['EndTxn', [51], 'retry-now'],
    ['Produce', [48, 120], 'check-fence'],
    ['TxnOffsetCommit', [48, 120], 'check-fence'],
    ['EndTxn', [48, 53], 'permanent'],
    ['Produce', [10, 18, 87], 'refuse'],
    ['AddPartitionsToTxn', [3, 29], 'refuse'],
    ['AddPartitionsToTxn', [55], 'not-attempted'],
    ['Produce', [7, 19, 20], 'retry-later'],
    ['Produce', [3, 5, 6, 74, 75], 'find-again'],
    ['Fetch', [3, 6, 74, 75], 'find-again'],
    ['Fetch', [1], 're-read'],
    ['ListOffsets', [74, 75], 'find-again'],
    ['ListOffsets', [78], 'retry-later'],
    ['FindCoordinator', [15, 16], 'find-again'],
    ['FindCoordinators', [15, 16], 'find-again'],
    ['FindCoordinator', [14], 'retry-later'],
    ['InitProducerId', [15, 16], 'find-again'],
    ['InitProducerId', [14], 'retry-later'],
    ['InitProducerId', [50, 53], 'permanent'],
    ['DescribeTransactions', [105], 'absent'],
    ['Metadata', [3], 'absent'],
    ['DescribeConfigs', [29], 'permanent'],
    ['DescribeBrokerConfigs', [31], 'permanent'],
    ['DescribeProducers', [29], 'permanent'],
    ['DescribeAcls', [31], 'permanent'],
    ['DescribeAcls', [54], 'absent'],
    ['ListTransactions', [14], 'retry-later'],
  ])('%s %j: %s', (api, codes, disposition) => {
    expect(codes.map((code) => dispositionOf(api, code))).toEqual(codes.map(() => disposition))
  })

  test('treats an unknown error code as permanent, and shows its number', () => {
    expect(dispositionOf('Produce', 9_999)).toBe('permanent')
    expect(kafkaErrorName(9_999)).toBe('unknown Kafka error (9999)')
    expect(kafkaErrorName(90)).toBe('PRODUCER_FENCED (90)')
  })

  test.each([
    [29, 'UNAUTHORIZED'],
    [30, 'UNAUTHORIZED'],
    [31, 'UNAUTHORIZED'],
    [53, 'UNAUTHORIZED'],
    [58, 'UNAUTHORIZED'],
    [35, 'UNSUPPORTED'],
    [50, 'CONFIG'],
    [42, 'TRANSPORT'],
  ] as const)('maps error %d to %s, and names the resource and the error code', (code, expected) => {
    const error = refusalError('InitProducerId', code, { operation: 'Write', resource: "transactional id 'orders'" })
    expect(error.code).toBe(expected)
    expect(error.message).toContain('orders')
    expect(error.message).toContain(`(${code})`)
  })

  test.each(['FindCoordinator', 'DescribeTransactions', 'InitProducerId', 'EndTxn', 'OffsetFetch'] as const)(
    'marks only coordinator errors 14 to 16 as retriable, and the message says whether to retry: %s',
    (api) => {
      for (const code of [-1, 7, 13, 14, 15, 16, 17, 42]) {
        const error = refusalError(api, code, { operation: 'Write', resource: "transactional id 'orders'" })
        const retriable = code >= 14 && code <= 16
        expect(error).toMatchObject({ code: 'TRANSPORT', retriable, kafkaCode: code })
        expect(error.message).toMatch(retriable ? /so try again$/ : /a retry is unlikely to help$/)
      }
    },
  )
})
