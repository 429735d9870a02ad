/** The outbox relay as real processes between a real PostgreSQL and a real Kafka. Java's `read_committed` consumer judges. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { rounds } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { missingServer, postgresql, type Server } from '../../support/servers.js'
import { configureTopics } from '../../support/topics.js'
import { connect, startPostgresql, Trial } from './outbox-trial.js'

describeUnless(missingServer(postgresql), 'PostgreSQL', () => {
  let server: Server
  beforeAll(async () => {
    server = await startPostgresql()
  })
  afterAll(() => server.stop())

  for (const { name, kind } of kinds()) {
    describeWithKafka(name, kind, (cluster) => {
      test('each committed row is published once while relays are killed, stopped and left in doubt', async () => {
        const trial = await new Trial(cluster().bootstrap, server).prepare()
        let relay = await trial.startRelay()
        await trial.query('ALTER TABLE outbox ALTER id RESTART 9007199254740993')
        // The row with the lower id commits after the higher one was relayed.
        await trial.write('early id', 1, async () => {
          await trial.write('late id')
          await trial.drained()
          return true
        })
        const stopWriters = trial.startWriters()

        for (let round = 0; round < rounds(1, 10); round++) {
          // Killed between Produce and EndTxn.
          await trial.atCommit(relay, { do: 'hold' }).hit()
          await relay.program.end()
          relay = await trial.startRelay()

          // Killed between the commit and the DELETE.
          await (await trial.atCommit(relay, { do: 'holdAnswer' }).hit()).responded
          await relay.program.end()
          relay = await trial.startRelay()

          // Stopped inside a transaction, and woken when a successor has published the same rows.
          const stopped = relay
          const held = trial.atCommit(stopped, { do: 'hold' })
          await held.hit()
          stopped.program.signal('SIGSTOP')
          relay = await trial.startRelay()
          await (await trial.atCommit(relay, { do: 'delay', ms: 0 }, 1).hit()).responded
          held.remove()
          held.release()
          stopped.program.lines.length = 0
          stopped.program.signal('SIGCONT')
          relay.program.signal('SIGTERM')
          expect(await relay.program.ended, relay.program.output).toBe(0)
          await stopped.program.line(/^relaying/)
          relay = stopped

          // The broker commits, and the relay never learns it: it retries EndTxn until its lease expires.
          const lostTerms = (): number => stopped.program.stderr.split('event=lost').length
          await (await trial.atCommit(relay, { do: 'delay', ms: 0 }, 1).hit()).responded
          const before = lostTerms()
          const lost = trial.atCommit(relay, { do: 'cutAnswer' })
          await (await lost.hit()).responded
          await eventually(() => expect(lostTerms(), stopped.program.output).toBeGreaterThan(before))
          lost.remove()
        }
        await stopWriters()
        await trial.judge()
      })

      test('backlogs, large and refused rows, reused ids and a crash of PostgreSQL lose and double nothing', async () => {
        const trial = await new Trial(cluster().bootstrap, server).prepare()
        await trial.write('first')
        const first = await trial.startRelay()
        await trial.drained()
        first.program.signal('SIGTERM')
        expect(await first.program.ended, first.program.output).toBe(0)

        // The note names the row that had id 1, which now is another row's.
        await trial.query('TRUNCATE outbox RESTART IDENTITY')
        await trial.write('more than a note holds', 2000)
        await trial.write('large', 7, undefined, 900_000)
        await trial.write('blocked')
        await trial.write('blocked', 1, undefined, 5_000_000)
        await trial.write('blocked', 2)
        await trial.write('free', 3)
        const relay = await trial.startRelay()
        await trial.drained(3)
        expect(await trial.query('SELECT key, refused IS NOT NULL AS "isRefused" FROM outbox ORDER BY id')).toEqual(
          [true, false, false].map((isRefused) => ({ key: 'blocked', isRefused })),
        )
        await eventually(() => expect(relay.program.stderr).toContain('is set aside'))
        await configureTopics(kafkaAt(cluster().bootstrap), [trial.topic], { 'max.message.bytes': '6000000' })
        await eventually(async () => {
          await trial.query('UPDATE outbox SET refused = NULL')
          expect(await trial.query('SELECT id FROM outbox')).toEqual([])
        })

        // The lock holds the DELETE back. When one backend is killed, PostgreSQL ends all sessions and recovers.
        const commit = trial.atCommit(relay, { do: 'holdAnswer' })
        await trial.write('crash', 5)
        await (await commit.hit()).responded
        const locker = await connect(trial.url)
        await locker.query('BEGIN; LOCK outbox IN SHARE MODE')
        commit.remove()
        commit.release()
        const [{ pid } = {}] = (await locker.query('SELECT pg_backend_pid() AS pid')).rows
        await eventually(async () => (await trial.query('SELECT FROM pg_locks WHERE NOT granted')).length > 0)
        process.kill(Number(pid), 'SIGKILL')
        await trial.judge()
      })
    })
  }
})
