/** The outbox relay with topics and rows that Kafka refuses, behind PgBouncer, and with asynchronous commits. */
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { missingServer, pgbouncer, postgresql, type Server, startServer } from '../../support/servers.js'
import { makeTopics } from '../../support/topics.js'
import { connect, startPostgresql, Trial } from './outbox-trial.js'

const overrides = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'socket.request.max.bytes': '8000000',
}

describeUnless(missingServer(postgresql) ?? missingServer(pgbouncer('', 'session')), 'PostgreSQL', () => {
  let server: Server
  beforeAll(async () => {
    server = await startPostgresql()
  })
  afterAll(() => server.stop())

  describeWithOwnKafka('one broker with ACLs', { nodes: 1, transactionVersion: 0, overrides }, (cluster) => {
    test('only the rows of a refused topic wait, and they follow in order when it is mended', async () => {
      const { bootstrap } = cluster()
      const trial = await new Trial(bootstrap, server).prepare()
      const [missing, forbidden] = [freshName('missing'), freshName('forbidden')]
      await makeTopics(bootstrap, [{ topic: forbidden }])
      const admin = kafkaAt(bootstrap).admin()
      onTestFinished(() => admin.disconnect())
      // A topic that has any ACL is closed to everything else.
      const grant = (operation: AclOperationTypes) => ({
        ...{ resourceType: AclResourceTypes.TOPIC, resourceName: forbidden, operation, host: '*' },
        ...{ resourcePatternType: ResourcePatternTypes.LITERAL, permissionType: AclPermissionTypes.ALLOW },
        principal: 'User:ANONYMOUS',
      })
      await admin.createAcls({ acl: [grant(AclOperationTypes.READ)] })
      await eventually(async () => (await admin.describeAcls(grant(AclOperationTypes.READ))).resources.length > 0)

      await trial.write('before')
      // More than one batch, so that they fill the relay's query.
      await trial.writeTo(missing, 600)
      const refused = [forbidden, '..', '.', '__consumer_offsets', '__transaction_state']
      for (const topic of refused) await trial.writeTo(topic)
      await trial.write('after', 3)
      const { program } = await trial.startRelay()
      await trial.drained(600 + refused.length)

      await makeTopics(bootstrap, [{ topic: missing }])
      await admin.createAcls({ acl: [grant(AclOperationTypes.WRITE)] })
      await trial.drained(refused.length - 1)
      const values = (await readByJava(bootstrap, [missing])).map(({ value }) => Number(value))
      expect(values).toEqual(Array.from({ length: 600 }, (_, index) => index + 1))
      for (const topic of [missing, ...refused]) expect(program.stderr.split(`'${topic}' wait`), topic).toHaveLength(2)
      await trial.query('DELETE FROM outbox')
      await trial.judge()
    })

    test('a row is set aside if no request can hold it, or if its topic is no name', async () => {
      const trial = await new Trial(cluster().bootstrap, server).prepare()
      await trial.query('ALTER TABLE outbox DROP CONSTRAINT outbox_topic_check')
      await trial.write('huge')
      const insert = "INSERT INTO outbox (topic, key, value) VALUES ($1, $2, convert_to(repeat('x', $3), 'UTF8'))"
      await trial.query(insert, [trial.topic, 'huge', 270_000_000])
      await trial.query(insert, [trial.topic, 'large', 9_000_000])
      await trial.writeTo("it's \\ no name")
      await trial.write('after')
      await trial.startRelay()
      await trial.drained(3)
      expect(await trial.query('DELETE FROM outbox WHERE refused IS NOT NULL RETURNING id')).toHaveLength(3)
      await trial.judge()
    })

    test.each(['session', 'transaction'] as const)('it works behind PgBouncer in %s mode', async (mode) => {
      const trial = await new Trial(cluster().bootstrap, server).prepare()
      const bouncer = await startServer(pgbouncer(server.address, mode))
      onTestFinished(() => bouncer.stop())
      const url = trial.url.replace(server.address, bouncer.address)
      await trial.query(`ALTER DATABASE "${trial.topic}" SET synchronous_commit = off`)
      await trial.write('key', 600)
      const { program } = await trial.startRelay(url)
      await trial.judge()
      if (mode === 'session') return

      const neighbour = await connect(url)
      const settings = "SELECT current_setting('statement_timeout') AS a, current_setting('synchronous_commit') AS b"
      expect((await neighbour.query(settings)).rows).toEqual([{ a: '0', b: 'off' }])
      await neighbour.end()
      const locker = await connect(trial.url)
      onTestFinished(() => locker.end())
      await locker.query('BEGIN; LOCK outbox')
      await eventually(() => expect(program.output).toContain('canceling statement due to statement timeout'))
    })

    test('with synchronous_commit=off, a crash of PostgreSQL doubles nothing', async () => {
      const trial = await new Trial(cluster().bootstrap, server).prepare()
      await trial.write('three batches', 1_500)
      await trial.query(`ALTER DATABASE "${trial.topic}" SET synchronous_commit = off`)
      // While the WAL writer stands still, an asynchronous commit stays in memory.
      const [{ pid } = {}] = await trial.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'")
      process.kill(Number(pid), 'SIGSTOP')
      try {
        await trial.startRelay()
        await trial.drained()
      } finally {
        process.kill(Number(pid), 'SIGKILL')
      }
      const writer = "SELECT FROM pg_stat_activity WHERE backend_type = 'walwriter' AND pid <> $1"
      await eventually(async () => expect(await trial.query(writer, [pid])).toHaveLength(1))
      await trial.judge()
    })
  })
})
