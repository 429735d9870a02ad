/** A broker dies while a lost claim and an update are open, misses their aborts, and returns as the leader. */
import { expect, onTestFinished, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { ClientOptions } from '../../../src/index.js'
import type { KafkaNode } from '../../../tools/brokers/cluster.js'
import { eventually } from '../../support/eventually.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { holdsWithin } from '../../support/holds-within.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { LiveClients } from '../../support/live.js'
import { warningsTo } from '../../support/logger.js'
import { transactionState } from '../../support/placement.js'
import {
  entriesOn,
  makeLeader,
  recordsOn,
  restoreRetention,
  returnAsLeader,
  shortenRetention,
  untilCleaned,
} from '../../support/stale-replica.js'
import { configureTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { pick } from '../chaos/schedule.js'

const [fleetTopic, stateTopic] = ['__coordination_fleet', '__coordination_fleet-wallets']
const topics = [fleetTopic, stateTopic]
const overrides = { 'log.cleaner.backoff.ms': '200' }
const always = { times: Number.POSITIVE_INFINITY }
const durable = { initial: () => ({ balance: 0 }), partitions: 1 }

async function add(fleet: Fleet<undefined, { balance: number }>, name: string, amount: number): Promise<number> {
  await using wallet = await fleet.open(name)
  return await wallet.update((state) => (state.balance += amount))
}

const rowsOf = (node: KafkaNode) => recordsOn(node, fleetTopic).filter(({ key }) => String(key).includes('contested'))

describeWithOwnKafka('a replica that has missed aborts', { nodes: 3, transactionVersion: 2, overrides }, (kafka) => {
  test('shows one owner before and after its cleaner has run, loads an entity, and refuses an export at once', async () => {
    const cluster = kafka()
    const { bootstrap } = cluster
    const [good, away] = [pick(cluster.nodes, 0), pick(cluster.nodes, 2)]
    await using clients = new LiveClients(bootstrap, { runtime: unmeasuredRuntime, partitions: 1, leaseMs: 300_000 })
    const join = async (memberId: string, options: Partial<ClientOptions> = {}) => {
      const client = clients.newClient({ memberId, ...options })
      const fleet = new Fleet({ client, name: 'wallets', placement: 'here', durable })
      await fleet.join()
      return fleet
    }
    const cleanAbove = (ratio: string) => configureTopics(clients.kafka, topics, { 'min.cleanable.dirty.ratio': ratio })
    const [toLoser, toWriter] = [await startFrameProxy(bootstrap), await startFrameProxy(bootstrap)]
    onTestFinished(() => toLoser.close())
    onTestFinished(() => toWriter.close())
    const owner = await join('owner')
    await makeLeader(cluster, good, [transactionState, '__coordination_state', ...topics])
    const loser = await join('loser', { kafka: kafkaAt(toLoser.bootstrap) })
    const writer = await join('writer', { kafka: kafkaAt(toWriter.bootstrap), leaseMs: 20_000 })
    await add(writer, 'savings', 7)

    const slowClaim = toLoser.rule({ api: 'Produce', when: (one) => one.mentions('contested') }, { do: 'hold' })
    const losing = loser.open('contested').catch(() => undefined)
    await slowClaim.hit()
    const owned = await owner.open('contested')
    const slowAbort = toLoser.rule({ api: 'EndTxn', ...always }, { do: 'hold' })
    slowClaim.release()
    toWriter.rule({ api: 'Produce', when: (one) => one.mentions(stateTopic), ...always }, { do: 'dropAnswer' })
    const updating = add(writer, 'savings', 1_000).catch(() => 'rejected')
    const isOpen = ({ outcome }: { outcome: string }): boolean => outcome === 'open'
    await eventually(() => rowsOf(away).some(({ value }) => String(value).includes('loser')))
    await eventually(() => recordsOn(away, stateTopic).some(({ value }) => String(value).includes('1007')))
    await away.kill()
    await toWriter.close()
    slowAbort.remove()
    slowAbort.release()

    await losing
    expect(await updating).toBe('rejected')
    // On the stale replica, this commit will also commit the lost claim.
    await eventually(() => loser.open('another'))
    await eventually(async () => (await owner.members()).every(({ memberId }) => memberId !== 'writer'))
    // It knows of the eviction, which the stale replica will lack, and reads the state topic only at its first load.
    const warnings: string[] = []
    const heir = await join('heir', { logger: warningsTo(warnings) })
    // A real absence lasts over an hour. This one must at least include the owner's next check of the replicas.
    await holdsWithin(60_000, async () => rowsOf(good).at(-1)?.outcome === 'committed')
    await shortenRetention(cluster, topics)
    const hasLostAbort = (other: KafkaNode, topic: string): boolean => {
      const producers = recordsOn(away, topic)
        .filter(isOpen)
        .map(({ producerId }) => producerId)
      return !entriesOn(other, topic)
        .flat()
        .some((one) => one.kind === 'marker' && one.outcome === 'aborted' && producers.includes(one.producerId))
    }
    const write = () => Promise.all([owner.setWeight('owner', 1), add(owner, 'busy', 1)])
    await untilCleaned(cluster, away, (other) => topics.every((topic) => hasLostAbort(other, topic)), write)
    await restoreRetention(cluster, topics)
    await cleanAbove('1')
    await returnAsLeader(cluster, away, topics)

    const before = await join('before')
    await expect.soft(before.open('contested')).rejects.toMatchObject({ code: 'NOT_OWNER', owner: 'owner' })
    expect(rowsOf(away).find(({ value }) => String(value).includes('loser'))).toMatchObject({ outcome: 'committed' })

    expect(recordsOn(away, stateTopic).filter(isOpen)).toHaveLength(1)
    const lines: string[] = []
    const options = { isLive: true, timeoutMs: 30_000, write: async (text: string) => void lines.push(text) }
    const backUp = () => exportFleet(internalsOf(clients.newClient({ logger: warningsTo([]) })), 'wallets', options)
    await expect.soft(backUp()).rejects.toThrow(/cannot be exported.*stale-replicas.md/)
    expect(await add(heir, 'savings', 0)).toBe(7)
    expect(warnings).toContainEqual(
      expect.stringMatching(`${stateTopic}-0 on broker ${away.id} is stale.*stale-replicas`),
    )

    // The writer's id returns. Its first write must abort the open update, or its commit would commit that too.
    await add(await join('writer', { logger: warningsTo([]) }), 'other', 1)
    await backUp()
    expect.soft(lines.join('')).toMatch(/savings.*balance\\?":7\b/)

    // Without its member, the lost claim would make the entity look vacant.
    await loser.leave()
    await cleanAbove('0')
    expect(await holdsWithin(120_000, () => write().then(() => rowsOf(away).length === 1))).toBe(true)
    const after = await join('after')
    await expect(after.open('contested')).rejects.toMatchObject({ code: 'NOT_OWNER', owner: 'owner' })
    expect(await owned.update((state) => ++state.balance)).toBe(1)
  })
})
