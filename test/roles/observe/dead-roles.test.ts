/** Roles that are dead or change hands do not spoil `roles` for the others. */
import { expect, test } from 'vitest'
import { virtualKafka } from '../../kafka/wire/virtual-sockets.js'
import { distantKafka } from '../../support/distant-kafka.js'
import { clock, cluster, newClient } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses({ topics: ['orders'] })

const namesOf = (kind: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${kind}-${at}`)

const slowKafkas = {
  network: () => distantKafka(clock, cluster, 200),
  broker: () => virtualKafka(() => 200),
}

test.each([
  [20, 'network'],
  [100, 'network'],
  [20, 'broker'],
] as const)('roles lists %i dead roles among 51 live ones if the %s takes 200 ms a request', async (count, slow) => {
  const [live, dead] = [startProcess('live'), startProcess('dead')]
  await clock.settle(Promise.all(namesOf('live', 51).map((role) => live.client.acquire(role))))
  const leaderships = await clock.settle(Promise.all(namesOf('dead', count).map((role) => dead.client.acquire(role))))
  // Kafka aborts these transactions with an epoch bump, which no record of the log explains.
  for (const leadership of leaderships) {
    void leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'orders', messages: [{ value: '' }] })
      await new Promise(() => undefined)
    })
  }
  await clock.advance(1_000)
  killProcess(dead)
  await clock.advance(65_000)
  const statuses = await clock.settle(newClient({ kafka: slowKafkas[slow]() }).roles())
  const withAuthority = (wanted: string): number => statuses.filter(({ authority }) => authority === wanted).length
  expect([withAuthority('current'), withAuthority('superseded')]).toEqual([51, count])
})

test.each([1, 5])('roles dates a lease although %i older ones are deposed during the probes', async (count) => {
  const leader = startProcess('leader')
  const deposed = namesOf('deposed', count)
  for (const role of [...deposed, 'kept']) {
    await clock.settle(leader.client.acquire(role))
    await clock.advance(100)
  }
  const probes = cluster.rule({ api: 'ListTransactions', times: 1 }, { do: 'delay', ms: 300 })
  const listing = newClient().roles()
  await clock.settle(probes.hit())
  // The probes then meet the epoch bumps, and no transaction after them.
  cluster.rule({ api: 'AddPartitionsToTxn', times: count }, { do: 'delay', ms: 2_000 })
  const deposing = Promise.all(deposed.map((role) => newClient().depose(role)))
  expect((await clock.settle(listing)).find(({ role }) => role === 'kept')?.state).toBe('held')
  await clock.settle(deposing)
})
