/** Roles of others on the same topic, which this client may not ask about: they hide nothing of its own. */
import { expect, test } from 'vitest'
import type { ApiName, ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

const errorCode = 53
const isForeign = (role: string): boolean => role.startsWith('billing')

/** The response as a principal gets it that may not describe the roles of others. */
const refusals: { readonly [A in ApiName]?: (request: ApiRequest<A>, response: ApiResponse<A>) => ApiResponse<A> } = {
  DescribeTransactions: (_, { transactions }) => ({
    transactions: transactions.map((one) => (isForeign(one.transactionalId) ? { ...one, errorCode } : one)),
  }),
  FindCoordinators: (_, { coordinators }) => ({
    coordinators: coordinators.map((one) => (isForeign(one.key) ? { ...one, errorCode } : one)),
  }),
  FindCoordinator: ({ key }, response) => (isForeign(key) ? { ...response, errorCode } : response),
}

const withoutRights = (refusing: readonly ApiName[]): ConnectableCluster =>
  interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    return refusing.includes(request.api) ? (refusals[request.api]?.(request, response) ?? response) : response
  })

test.each<{ readonly refusing: readonly ApiName[] }>([
  { refusing: ['DescribeTransactions'] },
  { refusing: ['FindCoordinators', 'FindCoordinator'] },
])('refused by $refusing', async ({ refusing }) => {
  freshCluster()
  const member = newClient({ memberId: 'member' })
  const observer = newClient({ kafka: withoutRights(refusing) })
  await clock.settle(member.acquire('orders'))
  const seen = new Map<string, string>()
  const watching = (async () => {
    for await (const { role, state } of observer.watch()) seen.set(role, state)
  })().catch((error: unknown) => error)
  await clock.advance(1_000)
  await clock.settle(member.acquire('billing'))
  await clock.advance(40_000)
  expect(seen.get('orders')).toBe('held')
  expect([...seen.keys()]).toContain('billing')

  const roles = await clock.settle(observer.roles())
  expect(roles.map(({ role, authority }) => [role, authority])).toEqual(
    expect.arrayContaining([
      ['orders', 'current'],
      ['billing', 'unknown'],
    ]),
  )
  await expect(clock.settle(observer.describe('billing'))).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await expect(clock.settle(observer.watch('billing').next())).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  expect(roles.find(({ role }) => role === 'billing')).toMatchObject({ state: 'unknown' })
  await clock.settle(Promise.all([observer.close(), member.close()]))
  expect(await watching).toMatchObject({ code: 'CLOSED' })
})
