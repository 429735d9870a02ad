/**
 * Hand-over by resignation between processes, on a real broker: the member that was rank 0 leads next, at once, and at the price of
 * the seal and one epoch bump.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { registeredMembers, roleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { percentile, rounds, tell } from '../../support/form.js'
import { describeOnBothVersions, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { LiveClients } from '../../support/live.js'
import { Member } from '../../support/live-member.js'
import { describeRoles } from '../../support/lookup.js'

/** Far longer than any hand-over may take: nobody here leads because a lease expired. */
const leaseMs = 30_000
/** A member that held back for the seal, as for a stranger's epoch bump, would take more than 1 s each time, on any machine. */
const heldBackMs = 1_000

describeOnBothVersions('hand-over by resign', (cluster) => {
  const topic = freshName('coordination')
  const roles = { pair: freshName('pair'), queue: freshName('queue') }
  const members: Member[] = []
  let observer: CoordinationClient

  beforeAll(async () => {
    const { bootstrap } = cluster()
    observer = new CoordinationClient({
      kafka: kafkaAt(bootstrap),
      topic,
      memberId: 'observer',
    })
    for (const memberId of ['a', 'b', 'c', 'd']) {
      members.push(await Member.start({ brokers: bootstrap, topic, leaseMs, memberId }))
    }
  })

  afterAll(async () => {
    await observer?.close()
    await Promise.all(members.map((member) => member.discard()))
  })

  test('tryAcquire and describe see the resignation that another client has just awaited', async () => {
    await using clients = new LiveClients(cluster().bootstrap, { topic })
    const [role, three] = [freshName('lock'), [clients.newClient(), clients.newClient(), clients.newClient()]]
    for (let round = 0; round < 45; round++) {
      const leadership = await three[round % 3]?.tryAcquire(role)
      expect(await leadership?.resign(), `round ${round}`).toBe('resigned')
      if (round % 5 === 0) expect((await observer.describe(role)).state).toBe('vacant')
    }
  })

  async function handOver(role: string, between: typeof members, count: number): Promise<readonly number[]> {
    const { bootstrap } = cluster()
    const [first, ...others] = between
    if (first === undefined) throw new Error('nobody to lead first')
    // It tails the role from before the first lease, so the age of each lease is proven to it.
    expect((await observer.describe(role)).state).toBe('vacant')
    await first.acquire(role)
    // Not `ask`, whose wait has a limit: the last campaigns get no response until the suite ends.
    const campaign = ({ child }: Member): void => child.send({ id: role, do: 'acquire', role })
    for (const member of others) campaign(member)
    const leaders = [first.memberId]
    const successors: string[] = []
    const latencies: number[] = []
    const before = await describeRoles(bootstrap, role)
    let leader = first
    for (let round = 0; round < count; round++) {
      successors.push(await rankZero(observer, role, between.length - 1))
      const waiting = between.filter((member) => member !== leader)
      const { value: outcome, startedAt } = await leader.ask({ do: 'resign', role })
      expect(outcome).toBe('resigned')
      const next = waiting.find(({ memberId }) => memberId === successors.at(-1))
      if (next === undefined) throw new Error(`'${successors.at(-1)}' is not among those that wait`)
      const led = await next.child.nextWhere(({ id }) => id === role, 'answer to its acquire')
      expect(led.error).toBeUndefined()
      leaders.push(next.memberId)
      latencies.push(Number(led.at) - startedAt)
      campaign(leader)
      leader = next
    }
    const after = await describeRoles(bootstrap, role)

    const inLog = await roleInLog(bootstrap, topic, role)
    const order = tokensInOrder(inLog)
    const holders = order.map(({ token }) => inLog.leases.find((lease) => lease.token === token)?.member)
    expect(holders).toEqual(leaders)
    expect(leaders.slice(1)).toEqual(successors)
    expect(new Set(order.map(({ token }) => token)).size).toBe(count + 1)
    const terms = order.map(({ term }) => term)
    expect(terms.every((term, index) => index === 0 || term > (terms[index - 1] ?? term))).toBe(true)
    expect(after.producerId).toBe(before.producerId)
    expect(after.producerEpoch - before.producerEpoch, 'a seal and an epoch bump each').toBe(2 * count)
    for (const member of between) {
      expect(
        member.said('over').filter(({ error }) => Object(error).code !== 'RESIGNED'),
        'no term ended but by resigning',
      ).toEqual([])
    }
    await rankZero(observer, role, between.length - 1)
    return latencies
  }

  const count = rounds(40, 200)
  test(
    `${count} times between two processes: rank 0 leads`,
    async () => {
      const latencies = await handOver(roles.pair, members.slice(0, 2), count)
      const [p50, p99] = [percentile(latencies, 0.5), percentile(latencies, 0.99)]
      tell(`${count} hand-overs: resign to successor leading p50 ${p50.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms`)
      expect(Math.min(...latencies)).toBeLessThan(heldBackMs)
    },
    600_000 + count * 2_000,
  )

  const passes = rounds(12, 60)
  test(
    `${passes} times among four processes: whoever has waited longest leads`,
    async () => {
      await handOver(roles.queue, members, passes)
    },
    600_000 + passes * 2_000,
  )

  test('a stopped process leaves no registration, and all end with exit code 0', async () => {
    for (const member of members) await member.end()
    for (const role of [roles.pair, roles.queue]) {
      const inLog = await roleInLog(cluster().bootstrap, topic, role)
      expect(registeredMembers(inLog)).toEqual([])
      expect(inLog.leases.at(-1)?.token, 'the lease ends with a tombstone').toBeUndefined()
    }
  })
})

/** The member of rank 0, once `waiting` members wait. */
async function rankZero(observer: CoordinationClient, role: string, waiting: number): Promise<string> {
  for (;;) {
    const { state, roster } = await observer.describe(role)
    const first = roster[0]
    if (state === 'held' && roster.length === waiting && first !== undefined) return first.memberId
    await delay(5)
  }
}
