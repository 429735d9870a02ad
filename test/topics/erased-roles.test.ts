/** A client forgets the roles of members that have gone, and keeps every role that the log still shows. */
import { expect, test } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import { internalsOf } from '../../src/client/internals.js'
import { Fleet } from '../../src/fleet/index.js'
import { transactionKey } from '../../src/kafka/requests/coordinator.js'
import { clock, cluster, freshCluster, newClient } from '../support/memory.js'
import { createStates } from '../support/states-topic.js'

test('the roles of former members are dropped with their coordinators, and a forgotten role can be led again', async () => {
  freshCluster()
  createStates(cluster)
  const clientOf = (memberId: string) => newClient({ memberId, leaseMs: 6_000 })
  const [lasting, other] = [clientOf('lasting'), clientOf('other')]
  const { services } = internalsOf(lasting)
  const story = async (): Promise<void> => {
    await new Fleet({ client: lasting, name: 'tenants' }).join()
    await (await lasting.acquire('own')).resign()
    await other.acquire('held')
    const first = await other.acquire('resigned')
    await first.resign()
    for (const id of ['a', 'b', 'c']) {
      await using client = clientOf(id)
      await new Fleet({ client, name: 'tenants' }).join()
      await sleep(clock, 2_000)
    }
    const log = await services.log({ expiresAt: Number.POSITIVE_INFINITY })
    await sleep(clock, 50_000)
    expect(log.knownRoles()).toContain('tenants/c')
    expect(services.coordinators.known(transactionKey('tenants/c'))).toBeDefined()

    await sleep(clock, 80_000)
    expect(log.knownRoles().toSorted()).toEqual(['held', 'own', 'tenants/lasting'])
    expect(services.coordinators.known(transactionKey('tenants/c'))).toBeUndefined()
    expect((await lasting.acquire('resigned')).term).toBeGreaterThan(first.term)
  }
  await clock.settle(story())
  await clock.settle(Promise.all([lasting.close(), other.close()]))
})
