/** A request that only serves a check costs only that check, whether the server lacks it or refuses it. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { ApiName, ApiRange } from '../../../src/kafka/requests/api-table.js'
import { follow, valuesOf } from '../../consumer/readers.js'
import { createTopics, group, numbers, openTransaction, write } from '../../support/input-topic.js'
import { clock, cluster, record, until, useCluster, withOrders, written } from '../../support/memory.js'
import { connectTo, type Server } from './seam.js'

useCluster(withOrders)

const ways: readonly (readonly [string, (...apis: ApiName[]) => Server])[] = [
  ['is missing', (...lacks) => ({ lacks })],
  ...[35, 42, 44].map(
    (errorCode) => [`is refused with ${errorCode}`, (...apis: ApiName[]) => refusing(apis, errorCode)] as const,
  ),
]

function refusing(apis: readonly ApiName[], errorCode: number): Server {
  const when = ({ request }: { request: { api: string } }) => apis.some((api) => api === request.api)
  cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode })
  return {}
}

const like = (warnings: readonly string[], pattern: RegExp) => warnings.filter((one) => pattern.test(one))

describe.each(ways)('a request that %s', (_, without) => {
  test.each([
    'DescribeProducers',
    'ListTransactions',
    'DescribeAcls',
    'DescribeConfigs',
    'DescribeBrokerConfigs',
  ] as const)('%s: a role is led, and verify names what it could not check', async (api) => {
    const { client } = connectTo(without(api))
    await clock.settle(client.acquire('role'))
    const findings = await clock.settle(client.verify())
    expect(findings.filter(({ severity }) => severity === 'error')).toEqual([])
    expect(findings).toContainEqual(
      expect.objectContaining({ code: 'not-checked', found: expect.stringContaining(api) }),
    )
  })

  test('DescribeConfigs: the client says that the settings are unchecked', async () => {
    const { client, warnings } = connectTo(without('DescribeConfigs'))
    await clock.settle(client.acquire('role'))
    expect(like(warnings, /settings of topic .* could not be read/)).toHaveLength(1)
  })

  test('DescribeGroups: a leader reads with its group, and warns once', async () => {
    createTopics(1)
    write(0, numbers(3))
    const { client, warnings } = connectTo(without('DescribeGroups'))
    const leadership = await clock.settle(client.acquire('role'))
    const { values } = follow(leadership.read('in', { ...group, from: 'earliest' }))
    await clock.advance(25_000)
    expect(values).toEqual(numbers(3))
    expect(like(warnings, /Could not check whether .* has other consumers.*DescribeGroups/)).toHaveLength(1)
  })

  test.each(['ConsumerGroupDescribe', 'StreamsGroupDescribe', 'ListGroups'] as const)(
    '%s: a leader reads with its group',
    async (api) => {
      createTopics(1)
      write(0, numbers(3))
      const leadership = await clock.settle(connectTo(without(api)).client.acquire('role'))
      expect(await valuesOf(leadership.read('in', { ...group, from: 'earliest', until: 'end' }))).toEqual(numbers(3))
    },
  )

  test('DescribeProducers: a fleet serves, and warns once', async () => {
    const { client, warnings } = connectTo(without('DescribeProducers'))
    const fleet = new Fleet({ client, name: 'tenants', placement: 'here' })
    await clock.settle(fleet.join())
    const entity = await clock.settle(fleet.open('acme'))
    await clock.advance(100_000)
    await clock.settle(entity.send(record('x')))
    expect(await written()).toHaveLength(1)
    expect(like(warnings, /Hanging transactions cannot be checked.*DescribeProducers/)).toHaveLength(1)
  })

  test('ListTransactions: a stalled reader says that it cannot name the transaction', async () => {
    createTopics(1)
    await openTransaction('old', { partition: 0, values: ['x'] })
    const { client, warnings } = connectTo(without('ListTransactions'))
    follow(client.read('in', { from: 'earliest' }))
    await until(() => like(warnings, /could not be listed: ListTransactions/).length > 0, 10_000)
  })
})

test('a missing permission on the group is still an error', async () => {
  createTopics(1)
  const leadership = await clock.settle(connectTo(refusing(['DescribeGroups'], 30)).client.acquire('role'))
  expect(await clock.settle(follow(leadership.read('in', group)).ended)).toMatchObject({ code: 'UNAUTHORIZED' })
})

test('with ListTransactions 0 a stalled reader names only the old transaction, and verify none', async () => {
  const apis = (ranges: unknown) =>
    (ranges as ApiRange[]).map((range) => (range.apiKey === 66 ? { ...range, maxVersion: 0 } : range))
  const { client, warnings } = connectTo({ fields: { apis, longerThanMs: () => -1 } })
  createTopics(1)
  await clock.settle(client.acquire('role'))
  await openTransaction('old', { partition: 0, values: ['x'] })
  follow(client.read('in', { from: 'earliest' }))
  await clock.advance(4_000)
  await openTransaction('young', { partition: 0, values: ['y'] })
  await until(() => like(warnings, /Open in/).length > 0)
  expect(like(warnings, /Open in/)).toEqual([expect.stringMatching(/Open in in: 'old' \(timeout \d+ ms\)\./)])
  expect((await clock.settle(client.verify())).map(({ code }) => code)).not.toContain('hanging-transaction')
})
