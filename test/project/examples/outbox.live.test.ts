/** The outbox relay as real processes between a real PostgreSQL and a real Kafka. Java's `read_committed` consumer judges. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { rounds } from '../../support/form.js'
import { type Fault, type FrameProxy, type Rule, startFrameProxy } from '../../support/frame-proxy.js'
import { readByJava } from '../../support/java.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kindsByTurn } from '../../support/kinds.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { missingServer, postgresql, type Server, startServer } from '../../support/servers.js'
import { configureTopics, makeTopics } from '../../support/topics.js'
import { describeWithKafka, freshName } from '../../tools/brokers/suites.js'

interface Session {
  connect(): Promise<void>
  query(text: string, values?: readonly unknown[]): Promise<{ rows: Record<string, unknown>[] }>
  on(event: 'error', listener: () => void): void
  end(): Promise<void>
}

const pg: { Client: new (url: string) => Session } = createRequire(import.meta.url)('pg')
const always = Number.POSITIVE_INFINITY

async function connect(url: string): Promise<Session> {
  const session = new pg.Client(url)
  session.on('error', () => {})
  await session.connect()
  return session
}

interface Relay {
  readonly program: Program
  readonly proxy: FrameProxy
}

/** One database, topic and role, and the rows that were committed to that outbox. */
class Trial {
  readonly topic = freshName('outbox')
  readonly #bootstrap: readonly string[]
  readonly #server: string
  /** The values of each key, in the order of their commits. */
  readonly #expected: Record<string, string[]> = {}
  #rows = 0

  constructor(bootstrap: readonly string[], server: Server) {
    this.#bootstrap = bootstrap
    this.#server = `postgres://postgres@${server.address}`
  }

  get url(): string {
    return `${this.#server}/${this.topic}`
  }

  async prepare(): Promise<this> {
    const session = await connect(`${this.#server}/postgres`)
    await session.query(`CREATE DATABASE "${this.topic}"`)
    await session.end()
    await this.query(readFileSync(projectPath('examples/outbox/schema.sql'), 'utf8'))
    await makeTopics(this.#bootstrap, [{ topic: this.topic, numPartitions: 3 }])
    return this
  }

  async query(text: string, values?: readonly unknown[]): Promise<Record<string, unknown>[]> {
    const session = await connect(this.url)
    try {
      return (await session.query(text, values)).rows
    } finally {
      await session.end()
    }
  }

  /** Inserts rows in a transaction, which commits if `decide` says so. */
  async write(key: string, count = 1, decide = async (): Promise<boolean> => true, bytes = 0): Promise<void> {
    const values = Array.from({ length: count }, () => `row ${this.#rows++}`.padEnd(bytes))
    const session = await connect(this.url)
    await session.query('BEGIN')
    const insert = "INSERT INTO outbox (topic, key, value) SELECT $1, $2, convert_to(unnest($3::text[]), 'UTF8')"
    await session.query(insert, [this.topic, key, values])
    const commits = await decide()
    await session.query(commits ? 'COMMIT' : 'ROLLBACK')
    await session.end()
    if (commits) this.#expected[key] = [...(this.#expected[key] ?? []), ...values.map(abridged)]
  }

  /** Starts writers whose transactions overlap. Each rolls back every fourth. Returns the function that stops them. */
  startWriters(): () => Promise<unknown> {
    let isStopped = false
    const writers = [20, 70, 190].map(async (openMs) => {
      for (let n = 1; !isStopped; n++) await this.write(`writer-${openMs}`, 1 + (n % 5), () => delay(openMs, n % 4 > 0))
    })
    const stop = (): Promise<unknown> => {
      isStopped = true
      return Promise.all(writers)
    }
    onTestFinished(async () => void (await stop()))
    return stop
  }

  async startRelay(): Promise<Relay> {
    const proxy = await startFrameProxy(this.#bootstrap)
    const variables = { DATABASE_URL: this.url, ROLE: `${this.topic}-relay`.toUpperCase(), LEASE_MS: '2000' }
    const program = new Program('examples/outbox/main.mjs', proxy.bootstrap, [], variables)
    onTestFinished(async () => {
      await program.end()
      await proxy.close()
    })
    await program.line(/^relaying/)
    return { program, proxy }
  }

  /** Applies `fault` to the EndTxn that follows the relay's next Produce of rows, and by default to all later ones. */
  atCommit({ proxy }: Relay, fault: Fault, times = always): Rule {
    const when = (request: { mentions(text: string): boolean }): boolean => request.mentions('outbox-id')
    const produce = proxy.rule({ api: 'Produce', when }, { do: 'delay', ms: 0 })
    return proxy.rule({ api: 'EndTxn', when: () => produce.treated.length > 0, times }, fault)
  }

  /** Waits until only `left` rows are in the table. */
  async drained(left = 0): Promise<void> {
    await eventually(async () =>
      expect(await this.query('SELECT count(*)::int FROM outbox')).toEqual([{ count: left }]),
    )
  }

  /** Each committed row once, no other row, and the rows of each key in order. */
  async judge(): Promise<void> {
    await this.drained()
    const found: Record<string, string[]> = {}
    for (const { key, value } of await readByJava(this.#bootstrap, [this.topic])) {
      found[key] ??= []
      found[key].push(abridged(value))
    }
    expect(found).toEqual(this.#expected)
  }
}

function abridged(value: string): string {
  return `${value.trimEnd()} of ${value.length} bytes`
}

describeUnless(missingServer(postgresql), 'PostgreSQL', () => {
  let server: Server
  beforeAll(async () => {
    server = await startServer(postgresql)
    // Recovery would first sync every file. Only a process crashes here, so the page cache loses nothing.
    const session = await connect(`postgres://postgres@${server.address}/postgres`)
    await session.query('ALTER SYSTEM SET fsync = off')
    await session.query('SELECT pg_reload_conf()')
    await session.end()
  })
  afterAll(() => server.stop())

  for (const { name, kind } of kindsByTurn()) {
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
          await (await trial.atCommit(relay, { do: 'holdAnswer' }).hit()).answered
          await relay.program.end()
          relay = await trial.startRelay()

          // Stopped inside a transaction, and woken when a successor has published the same rows.
          const stopped = relay
          const held = trial.atCommit(stopped, { do: 'hold' })
          await held.hit()
          stopped.program.signal('SIGSTOP')
          relay = await trial.startRelay()
          await (await trial.atCommit(relay, { do: 'delay', ms: 0 }, 1).hit()).answered
          held.remove()
          held.release()
          stopped.program.lines.length = 0
          stopped.program.signal('SIGCONT')
          relay.program.signal('SIGTERM')
          expect(await relay.program.ended, relay.program.output).toBe(0)
          await stopped.program.line(/^relaying/)
          relay = stopped

          // The broker commits, and the relay never learns it: it retries EndTxn until its lease expires.
          const lostTerms = (): number => stopped.program.stderr.split("event: 'lost'").length
          await (await trial.atCommit(relay, { do: 'delay', ms: 0 }, 1).hit()).answered
          const before = lostTerms()
          const lost = trial.atCommit(relay, { do: 'cutAnswer' })
          await (await lost.hit()).answered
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
        await (await commit.hit()).answered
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
