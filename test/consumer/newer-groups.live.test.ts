/** A leader with the documented ACLs alone, beside Java's members of the group protocols that DescribeGroups does not show. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { GroupBatch, Leadership } from '../../src/index.js'
import { defaultKafkaVersion } from '../../tools/brokers/artifacts.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { isKafkaBefore } from '../../tools/brokers/versions.js'
import { Pipeline } from '../fleet/shards/pipeline.js'
import type { Child } from '../support/child.js'
import { describeUnless } from '../support/describe-unless.js'
import { eventually } from '../support/eventually.js'
import { startJava } from '../support/java.js'
import { describeWithBrokers, freshName } from '../support/kafka-suites.js'
import { projectPath } from '../support/project-root.js'
import { Audit } from '../system/security/audit.js'
import { rightsOf } from '../system/security/documented-acls.js'
import { type SecuredBroker, startSecuredBroker } from '../system/security/secured-broker.js'

interface Leader {
  readonly leadership: Leadership
  log(): string
  firstBatch(): Promise<GroupBatch>
}

/** Kafka 4.1 has the protocols of Streams and of share groups as previews. */
const previews = {
  'unstable.api.versions.enable': 'true',
  'unstable.feature.versions.enable': 'true',
  'group.coordinator.rebalance.protocols': 'classic,consumer,streams',
}
const streamsJar = projectPath('build', 'streams', `kafka-streams-${defaultKafkaVersion}.jar`)

describeUnless(findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined, 'a leader', () => {
  describeWithBrokers('with ACLs', suite)
})

function suite(): void {
  let broker: SecuredBroker
  beforeAll(async () => {
    const kind = { nodes: 1, transactionVersion: 2, zooKeeper: false } as const
    const fetching = promisify(execFile)('mvn', [
      '-q',
      '-B',
      '-f',
      projectPath('test/consumer/pom.xml'),
      'dependency:copy',
    ])
    fetching.catch(() => undefined)
    broker = await startSecuredBroker(
      isKafkaBefore('4.1') ? { ...kind, kafkaVersion: defaultKafkaVersion } : kind,
      previews,
    )
    await fetching
  })
  afterAll(() => broker?.stop())

  /** The leader may read the pipeline's input. It may describe only the `output` that is named. */
  async function leaderOf({ groupId: group, input }: Pipeline, output: string = freshName('unused')): Promise<Leader> {
    const audit = new Audit(broker, { group, input, output })
    await audit.client().prepareTopic()
    const client = audit.client(await audit.userWith(rightsOf('consumer')))
    const leadership = await client.acquire(audit.names.role)
    const log = (): string => audit.emitted.log.map((entry) => (entry as { message: string }).message).join('\n')
    const firstBatch = async () =>
      (await leadership.read(input, { groupId: group })[Symbol.asyncIterator]().next()).value
    return { leadership, log, firstBatch }
  }

  async function memberOf(program: string, { groupId }: Pipeline, topics: readonly string[]): Promise<Child> {
    const setup = { bootstrap: broker.bootstrap.join(), groupId, topic: topics.join() }
    const member = await startJava(`test/consumer/${program}`, setup, [streamsJar])
    onTestFinished(async () => void (await member.kill()))
    return member
  }

  test.each([
    ['Kafka Streams', 'StreamsMember'],
    ['a KIP-848 consumer', 'GroupMember'],
  ])('waits beside %s, whether it may describe both topics or one, and goes on at its offset', async (_, program) => {
    await using pipeline = await Pipeline.open(broker.bootstrap, 1)
    const member = await memberOf(program, pipeline, [pipeline.input, pipeline.output])
    const leaders = [await leaderOf(pipeline), await leaderOf(pipeline, pipeline.output)] as const
    await pipeline.write(['first'])
    await member.next('read')

    const batches = [leaders[0].firstBatch(), leaders[1].firstBatch()] as const
    const stalled = eventually(() => leaders.every(({ log }) => /other consumers are active in the group/.test(log())))
    expect(await Promise.race([...batches, stalled])).toBe(true)
    await pipeline.write(['second'])
    await member.next('read')
    member.send({})
    expect(await member.ended).toMatchObject({ code: 0 })

    await pipeline.write(['third'])
    for (const { messages } of await Promise.all(batches))
      expect(messages).toMatchObject([{ value: Buffer.from('third') }])
    await leaders[0].leadership.send([], { offsets: (await batches[0]).offsets })
    await eventually(() => pipeline.hasNoLag())
    for (const { log } of leaders) expect(log()).not.toMatch(/could not (be checked|check)/i)
  })

  test('refuses a share group before it gives a message', async () => {
    await using pipeline = await Pipeline.open(broker.bootstrap, 1)
    const member = await memberOf('ShareMember', pipeline, [pipeline.input])
    const { firstBatch } = await leaderOf(pipeline)
    // A share group begins at the end that it finds.
    await eventually(async () => {
      await pipeline.write(['message'])
      return member.events.length > 0
    })
    await expect(firstBatch()).rejects.toMatchObject({
      code: 'CONFIG',
      option: 'groupId',
      message: expect.stringContaining('is a share group'),
    })
  })
}
