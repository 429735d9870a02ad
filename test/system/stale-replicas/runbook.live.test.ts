/** A broker returns after the retention. Three fleets meet the same outage, and only one gets the runbook in time. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { acceptStaleReplicas } from '../../../src/fleet/operate/accept-stale.js'
import { eventually } from '../../support/eventually.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { reorderReplicas, untilInSync } from '../../support/placement.js'
import {
  deleteCopy,
  entriesOn,
  goneFrom,
  makeLeader,
  othersOf,
  restoreRetention,
  returnAsLeader,
  rowsOn,
  shortenRetention,
  untilCleaned,
} from '../../support/stale-replica.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { pick } from '../chaos/schedule.js'

interface Account {
  balance: number
}
type Accounts = Fleet<undefined, Account, number>

const names = ['treated', 'untreated', 'accepted']
const topicOf = (name: string): string => `__coordination_fleet-${name}`
const topics = names.map(topicOf)
const overrides = { 'log.cleaner.backoff.ms': '200' }

async function add(fleet: Accounts, name: string, amount: number): Promise<number> {
  await using account = await fleet.open(name)
  return await account.update((state) => (state.balance += amount))
}

const balances = async (fleet: Accounts) => ({ paid: await add(fleet, 'paid', 0), gone: await add(fleet, 'gone', 0) })

describeWithOwnKafka(
  'a broker that was away past the retention',
  { nodes: 3, transactionVersion: 2, overrides },
  (kafka) => {
    test('brings nothing back if the runbook is followed, and pays no credit twice if the replica is accepted', async () => {
      const cluster = kafka()
      const away = pick(cluster.nodes, 2)
      await using clients = new LiveClients(cluster.bootstrap, { runtime: unmeasuredRuntime, partitions: 1 })
      const join = async (name: string): Promise<Accounts> => {
        const receive = (state: Account, amount: number): void => {
          state.balance += amount
        }
        const durable = { initial: (): Account => ({ balance: 0 }), partitions: 1, receive }
        const fleet = new Fleet({ client: clients.newClient(), name, placement: 'partition', durable })
        await fleet.join()
        return fleet
      }

      for (const fleet of await Promise.all(names.map(join))) await add(fleet, 'gone', 7)
      const hasCanary = (topic: string) => rowsOn(away, topic).some(({ key }) => String(key).startsWith('/canary/'))
      await eventually(() => topics.every(hasCanary))
      await clients.close()
      const client = clients.newClient()
      const payer = await client.acquire('payer')
      await payer.send(names.map((name) => new Fleet({ client, name }).message('paid', 30)))
      const doomedIn = (topic: string) =>
        rowsOn(away, topic).filter(
          ({ key, outcome }) => /^(gone|\/m\/.*)$/.test(String(key)) && outcome === 'committed',
        )
      await eventually(() => topics.every((topic) => doomedIn(topic).length === 2))
      await away.stop()

      const during = await Promise.all(names.map(join))
      for (const fleet of during) {
        await eventually(async () => (await add(fleet, 'paid', 0)) === 30)
        await fleet.forget('gone')
      }
      await shortenRetention(cluster, topics)
      await untilCleaned(
        cluster,
        away,
        (other) => topics.every((topic) => goneFrom(other, topic, doomedIn(topic)).length === 2),
        () => Promise.all(during.map((fleet) => add(fleet, 'busy', 1))),
      )
      await restoreRetention(cluster, topics)
      await clients.close()

      deleteCopy(away, topicOf('treated'))
      await returnAsLeader(cluster, away, topics)
      const [treated, untreated, accepted] = await Promise.all([join('treated'), join('untreated'), join('accepted')])
      expect(await balances(treated)).toEqual({ paid: 30, gone: 0 })
      expect(await treated.backlog()).toMatchObject({ stopped: 0 })
      await expect(balances(untreated)).rejects.toThrow('stale replica')
      expect([treated, untreated].map((fleet) => fleet.health().isHealthy)).toEqual([true, false])
      expect(await acceptStaleReplicas(internalsOf(clients.newClient()), 'accepted', 60_000)).toEqual([0])
      await eventually(async () => expect(await accepted.backlog()).toMatchObject({ stopped: 1 }))
      expect(await balances(accepted)).toEqual({ paid: 30, gone: 7 })

      // The runbook for a broker that has already rejoined.
      const topic = topicOf('untreated')
      const others = othersOf(cluster, away).map(({ id }) => id)
      await reorderReplicas(cluster.bootstrap, topic, 1, () => others)
      await eventually(() => entriesOn(away, topic).length === 0)
      await reorderReplicas(cluster.bootstrap, topic, 1, () => [...others, away.id])
      await untilInSync(clients.kafka)
      await makeLeader(cluster, away, [topic])
      await eventually(async () => expect(await balances(untreated)).toEqual({ paid: 30, gone: 0 }))
      await eventually(() => untreated.health().isHealthy)
    })
  },
)
