/** What the tests of the outbox relay share: a database with its writers, relays as real processes, and the judge. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { type Fault, type FrameProxy, type Rule, startFrameProxy } from '../../support/frame-proxy.js'
import { readByJava } from '../../support/java.js'
import { freshName } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { postgresql, type Server, startServer } from '../../support/servers.js'
import { makeTopics } from '../../support/topics.js'

export interface Session {
  connect(): Promise<void>
  query(text: string, values?: readonly unknown[]): Promise<{ rows: Record<string, unknown>[] }>
  on(event: 'error', listener: () => void): void
  end(): Promise<void>
}

const pg: { Client: new (url: string) => Session } = createRequire(import.meta.url)('pg')
const always = Number.POSITIVE_INFINITY

export async function connect(url: string): Promise<Session> {
  const session = new pg.Client(url)
  session.on('error', () => {})
  await session.connect()
  return session
}

export interface Relay {
  readonly program: Program
  readonly proxy: FrameProxy
}

/** One database, topic and role, and the rows that were committed to that outbox. */
export class Trial {
  readonly topic: string = freshName('outbox')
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
  async write(
    key: string,
    count = 1,
    decide: () => Promise<boolean> = async (): Promise<boolean> => true,
    bytes = 0,
  ): Promise<void> {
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

  /** Inserts rows that the judge does not expect. */
  async writeTo(topic: string, count = 1): Promise<void> {
    const insert =
      "INSERT INTO outbox (topic, key, value) SELECT $1, 'key', convert_to(n::text, 'UTF8') FROM generate_series(1, $2) n"
    await this.query(insert, [topic, count])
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

  async startRelay(url: string = this.url): Promise<Relay> {
    const proxy = await startFrameProxy(this.#bootstrap)
    const variables = { DATABASE_URL: url, ROLE: `${this.topic}-relay`.toUpperCase(), LEASE_MS: '2000' }
    const program = new Program('examples/outbox/main.mjs', proxy.bootstrap, [], variables)
    onTestFinished(async () => {
      await program.end()
      await proxy.close()
    })
    await program.line(/^relaying/)
    return { program, proxy }
  }

  /** Applies `fault` to the EndTxn that follows the relay's next Produce of rows, and by default to all later ones. */
  atCommit({ proxy }: Relay, fault: Fault, times: number = always): Rule {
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

export async function startPostgresql(): Promise<Server> {
  const server = await startServer(postgresql)
  // Recovery would first sync every file. Only a process crashes here, so the page cache loses nothing.
  const session = await connect(`postgres://postgres@${server.address}/postgres`)
  await session.query('ALTER SYSTEM SET fsync = off')
  await session.query('SELECT pg_reload_conf()')
  await session.end()
  return server
}
