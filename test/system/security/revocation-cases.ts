/** A running fleet loses one permission, and gets it back. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import { Audit, serve } from './audit.js'
import { grantOf, type Right, rightsOf } from './documented-acls.js'
import type { SecuredBroker } from './secured-broker.js'

const revoked: readonly Right[] = [
  { operation: 'WRITE', type: 'TransactionalId', name: '*FLEET*`/`, PREFIXED' },
  { operation: 'WRITE', type: 'Topic', name: '`__coordination_state`' },
  { operation: 'READ', type: 'Topic', name: '`__coordination_fleet`' },
]
const memberIds = ['one', 'two']
const entities = ['a', 'b', 'c', 'd']
const leaseMs = 6_000

export function revocationCases(broker: () => SecuredBroker): void {
  test.each(revoked)('a fleet serves again after it has lacked $operation on $type $name', async (right) => {
    const [audit, user] = [new Audit(broker()), freshName('user')]
    const [operator, { fleet: name }] = [audit.client(), audit.names]
    await operator.prepareTopic({ durable: [name], statePartitions: 2, placement: 'partition' })
    const config = await audit.userWith(rightsOf('durable member'), user)
    const fleets = await Promise.all(
      memberIds.map(async (memberId) => {
        const client = audit.client(config, { memberId, leaseMs })
        const durable = { initial: () => ({ count: 0 }), partitions: 2 }
        const fleet = new Fleet({ client, name, durable, placement: 'partition', address: await serve(memberId) })
        await fleet.join()
        return fleet
      }),
    )
    /** Asks both members, of which the owner responds. The id makes a repetition harmless. */
    function count(entity: string, id: string): Promise<number> {
      const countOn = async (fleet: (typeof fleets)[number]): Promise<number> => {
        await using handle = await fleet.open(entity)
        return await handle.update((state) => ++state.count, { id })
      }
      return eventually(() => Promise.any(fleets.map(countOn)))
    }
    const countAll = (id: string): Promise<number[]> => Promise.all(entities.map((entity) => count(entity, id)))
    expect(await countAll('before')).toEqual([1, 1, 1, 1])

    const grant = grantOf(right, audit.names)
    await broker().revoke(user, grant)
    const roles = memberIds.map((id) => `${name}/${id}`)
    if (right.operation === 'READ') {
      // This refuses only a term that begins while the log has unread records.
      await eventually(() => fleets.every((fleet) => !fleet.health().isHealthy))
      await audit.fleet(operator).setWeight('one', 2)
      for (const role of roles) await operator.depose(role)
    }
    const warnings = (): unknown[] =>
      audit.emitted.log.filter((line) => /lacks a permission/.test(Object(line).message))
    await eventually(() => warnings().length >= fleets.length)
    // The denial outlasts the leases.
    await eventually(async () =>
      (await Promise.all(roles.map((role) => operator.describe(role)))).every(({ state }) => state !== 'held'),
    )
    for (const fleet of fleets) {
      const error = await audit.failure((async () => await fleet.open('a'))())
      expect(error).toMatchObject({ code: 'UNAUTHORIZED', resource: expect.stringContaining(grant.resourceName) })
      expect(fleet.health()).toMatchObject({ hasJoined: true, isReady: false, isHealthy: false })
    }
    expect(warnings()).toHaveLength(fleets.length)

    await broker().allow(user, [grant])
    expect(await countAll('after')).toEqual([2, 2, 2, 2])
    await eventually(() => fleets.every((fleet) => fleet.health().isReady && fleet.health().isHealthy))
  })
}
