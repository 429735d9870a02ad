/** The exit notice on a broker that checks ACLs, compacts, or limits connections. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { quickCleaner } from '../../consumer/generated-logs.js'
import { type RoleInLog, roleInLog } from '../../support/coordination-topic.js'
import { eventually } from '../../support/eventually.js'
import { makeTopic, registrationRecord, writePlainly } from '../../support/hand-writer.js'
import { describeWithBrokers, freshName } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { WireConnection } from '../../support/wire.js'
import { withFewConnections } from '../interop/limited-brokers.js'
import { grantOf, rightsOf } from '../security/documented-acls.js'
import { password, type SecuredBroker, startSecuredBroker } from '../security/secured-broker.js'
import { ExitingMember, exitedTerms, queueUp } from './exiting-member.js'

describeWithBrokers('with ACLs and a cleaner', () => {
  let broker: SecuredBroker
  beforeAll(async () => {
    broker = await startSecuredBroker({ nodes: 1, transactionVersion: 2 }, quickCleaner)
  })
  afterAll(() => broker?.stop())

  test("a member's documented rights are enough to send and to read a notice", async () => {
    await using clients = new LiveClients(broker.bootstrap)
    const [topic, role] = [await makeTopic(clients.kafka), freshName('role')]
    const names = { topic, role, output: 'unused', input: 'unused', group: 'unused', fleet: 'unused' }
    await broker.allow(
      'app',
      rightsOf('member').map((right) => grantOf(right, names)),
    )
    const sasl = { mechanism: 'plain', username: 'app', password } as const
    const options = { kafka: { brokers: [broker.address], ssl: { ca: broker.ssl.ca }, sasl }, topic }
    const leader = new ExitingMember(options, role)
    const { term } = await leader.leads()
    const standby = await queueUp(clients.newClient(options), role)
    await leader.die('exception')
    await standby.leads
    expect(await exitedTerms(broker.bootstrap, topic)).toEqual([term])
  })

  /** The leader renews first, so that the cleaner removes the record whose offset is the term. */
  async function crashOnCleanedTopic({ kafka }: LiveClients) {
    const topic = await makeTopic(kafka, { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' })
    const role = freshName('role')
    const options = { kafka: { brokers: broker.bootstrap }, topic, memberId: 'crashed' }
    const leader = new ExitingMember(options, role)
    const { term } = await leader.leads()
    await leader.ask({ do: 'renew' })
    await leader.die('exception')
    const cleanUntil = (isClean: (log: RoleInLog) => boolean): Promise<boolean> =>
      eventually(async () => {
        // Only a write closes the segment that the cleaner may not touch.
        await writePlainly(broker.bootstrap, topic, [registrationRecord('filler', 'filler')])
        return isClean(await roleInLog(broker.bootstrap, topic, role))
      })
    await cleanUntil(
      ({ leases, registrations }) => leases.length === 1 && registrations.every((one) => one.isTombstone),
    )
    expect(await exitedTerms(broker.bootstrap, topic)).toEqual([term])
    return { topic, role, term, options, cleanUntil }
  }

  test('after compaction a notice ends its own term for a new client, and not the next term', async () => {
    await using clients = new LiveClients(broker.bootstrap, { leaseMs: 900_000 })
    const { topic, role, term, cleanUntil } = await crashOnCleanedTopic(clients)
    expect(await clients.newClient({ topic }).describe(role)).toMatchObject({ state: 'expired' })
    const successor = await clients.newClient({ topic }).tryAcquire(role)
    expect(successor?.term).toBeGreaterThan(BigInt(term))
    await cleanUntil(({ leases }) => leases.every(({ member }) => member !== 'crashed'))
    expect(await clients.newClient({ topic }).tryAcquire(role)).toBeUndefined()
    await successor?.renew()
  })

  test('a restarted holder leads, and keeps its role when the cleaner has removed its notice', async () => {
    await using clients = new LiveClients(broker.bootstrap)
    const { topic, role, options, cleanUntil } = await crashOnCleanedTopic(clients)
    const restarted = new ExitingMember(options, role)
    await restarted.leads()
    await cleanUntil(({ registrations }) => registrations.every((one) => !one.isTombstone))
    expect(await clients.newClient({ topic }).tryAcquire(role)).toBeUndefined()
    await restarted.ask({ do: 'renew' })
  })
})

/** Opens connections until the broker refuses one. */
async function fillLimit(address: string): Promise<WireConnection[]> {
  const connection = await WireConnection.open(address)
  onTestFinished(() => connection.close())
  const response = await connection.request('ApiVersions', 0, Buffer.alloc(0)).catch(() => undefined)
  return response === undefined ? [] : [connection, ...(await fillLimit(address))]
}

describeWithBrokers('with 15 connections for one address', () => {
  test('a member leads and writes with only the connections that it has without the option', async () => {
    const { kafka, topic, environment, stop } = await withFewConnections()
    onTestFinished(stop)
    const leadAndWrite = async (exitNotice: boolean): Promise<ExitingMember> => {
      const member = new ExitingMember({ kafka, exitNotice }, freshName('role'))
      await member.ask({ do: 'send', topic })
      return member
    }
    const address = environment.KAFKA_BROKERS ?? ''

    const unlimited = await leadAndWrite(true)
    await fillLimit(address)
    await unlimited.child.kill()

    const without = await leadAndWrite(false)
    // The broker may still count the connections of the member that was killed.
    const added = await eventually(async () => (await fillLimit(address)).length || false)
    expect(added, 'the connections that the option adds').toBe(1)
    await without.child.kill()

    const limited = await leadAndWrite(true)
    await limited.ask({ do: 'renew' })
    await limited.die('exception')
  })
})
