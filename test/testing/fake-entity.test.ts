/** The fake entity, as a unit test of a service uses it. */
import { expect, test } from 'vitest'
import type { OwnedEntity } from '../../src/fleet/index.js'
import { fakeEntity } from '../../src/testing/index.js'

const record = (value: string) => ({ topic: 'calls', messages: [{ value }] })

/** What a service does with an entity: it counts and writes until it has to stop. */
async function count(tenant: OwnedEntity<{ calls: number }>): Promise<void> {
  tenant.state.calls += 1
  await tenant.send(record(`call ${tenant.state.calls}`))
}

test('a fake entity commits what is written for it, in its own name', async () => {
  const tenant = fakeEntity({ name: 'acme', fleet: 'tenants', term: 7, state: { calls: 0 } })
  await count(tenant)
  await count(tenant)
  expect(tenant.committed.map(({ value }) => String(value))).toEqual(['call 1', 'call 2'])
  expect(String(tenant.committed[0]?.headers['mandate-role'])).toBe('tenants/acme')
  expect(JSON.stringify(tenant)).toBe('{"name":"acme","term":"7"}')
})

test('one that moves away writes until it is closed', async () => {
  const tenant = fakeEntity({ name: 'acme' })
  tenant.moveAway()
  expect(tenant.signal.aborted).toBe(true)
  await tenant.send(record('last words'))
  await tenant.close()
  await expect(tenant.send(record('too late'))).rejects.toThrow(/'acme' .* was closed/)
  expect(tenant.committed).toHaveLength(1)
})

test('one that is lost writes nothing more', async () => {
  const tenant = fakeEntity({ name: 'acme' })
  tenant.lose()
  expect(tenant.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
  expect(tenant.remainingMs()).toBe(0)
  await expect(tenant.send(record('late'))).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
})

test.each([
  [{ name: '/a' }, 'must not begin with a slash'],
  [{ name: 'a', fleet: 'b/c' }, 'slash'],
  [{ name: 'a', role: 'b' }, 'Unknown option role for fakeEntity'],
])('%j is refused', (options, message) => {
  expect(() => fakeEntity(options)).toThrow(message)
})

test("a fake entity's failed send holds back no offsets, as a real entity's does not", async () => {
  const tenant = fakeEntity({ name: 'acme' })
  const offsets = { consumerGroupId: 'g', topics: [{ topic: 'calls', partitions: [{ partition: 0, offset: '1' }] }] }
  const sends = [tenant.send(record('x'.repeat(2_000_000))), tenant.send(record('next'), { offsets })]
  expect(await Promise.allSettled(sends)).toMatchObject([{ status: 'rejected' }, { status: 'fulfilled' }])
  expect(tenant.committedOffsets).toHaveLength(1)
})
