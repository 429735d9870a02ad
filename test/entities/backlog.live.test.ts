/** After an outage, overdue timers drain through a pool of connections to a real PostgreSQL. The members are real processes. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { connect, startPostgresql } from '../project/examples/outbox-trial.js'
import { Child } from '../support/child.js'
import { describeUnless } from '../support/describe-unless.js'
import { eventually } from '../support/eventually.js'
import { rounds, tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { missingServer, postgresql } from '../support/servers.js'
import type { Task } from './programs/billing.js'

const timers = rounds(1_000, 10_000)
const load = { poolSize: 10, concurrency: 20, queryMs: 100 }
const neededMs = (timers * load.queryMs) / load.poolSize

async function start(task: Task): Promise<Child> {
  const child = Child.start('test/entities/programs/billing.js', { arguments: [JSON.stringify(task)] })
  onTestFinished(async () => void (await child.kill()))
  await child.next('loaded')
  return child
}

/** Returns the time from which the member's pool counts. */
function serve(member: Child): number {
  member.endInput()
  return Date.now()
}

async function stop(member: Child): Promise<void> {
  expect(await member.kill('SIGTERM'), member.stderr).toEqual({ code: 0, signal: null })
}

const said = (member: Child, name: string) => member.events.filter(({ event }) => event === name)

async function leaveOverdueTimers(task: Task): Promise<void> {
  const afterMs = timers
  const member = await start({ ...task, prepares: { timers, afterMs } })
  serve(member)
  await member.next('serving')
  await stop(member)
  // This is the outage.
  await delay(afterMs)
}

describeUnless(missingServer(postgresql), 'PostgreSQL', () => {
  describeWithKafka('a backlog', { nodes: 1, transactionVersion: 2 }, (cluster) => {
    test(`${timers} overdue timers drain within \`concurrency\` through a deploy, and none is given up`, async () => {
      const server = await startPostgresql()
      onTestFinished(() => server.stop())
      const databaseUrl = `postgres://postgres@${server.address}/postgres`
      const session = await connect(databaseUrl)
      onTestFinished(() => session.end())
      await session.query('CREATE TABLE bills (name text, pid int, at timestamptz)')
      const numberOf = async (query: string): Promise<number> => Number((await session.query(query)).rows[0]?.n)
      const task = { ...load, databaseUrl, brokers: cluster().bootstrap.join(), fleet: freshName('plans') }
      await leaveOverdueTimers(task)

      const [old, next] = await Promise.all([start(task), start(task)])
      const givenUp = () => [old, next].flatMap((member) => said(member, 'givenUp'))
      const untilBilled = async (share: number, isEnough = (): boolean => false): Promise<void> => {
        const billed = (): Promise<number> => numberOf('SELECT count(DISTINCT name) AS n FROM bills')
        await eventually(async () => givenUp().length > 0 || isEnough() || (await billed()) >= share * timers)
        expect(givenUp()).toEqual([])
      }
      const beganAt = serve(old)
      await untilBilled(0.25)
      const joinedAt = serve(next)
      // However slowly the new member starts, the old one leaves during the backlog.
      await untilBilled(0.5, () => said(next, 'serving').length > 0)
      await stop(old)
      const overlapMs = Date.now() - joinedAt
      for (const share of [0.5, 0.75, 1]) await untilBilled(share)

      await using client = new CoordinationClient({ kafka: { brokers: task.brokers } })
      await eventually(async () => {
        const bills: unknown[] = []
        for await (const { state } of new Fleet({ client, name: task.fleet }).stored()) bills.push(Object(state).bills)
        expect(bills).toEqual(Array(timers).fill(1))
      })
      await stop(next)
      expect(givenUp()).toEqual([])
      expect(await numberOf('SELECT count(DISTINCT pid) AS n FROM bills')).toBe(2)
      for (const member of [old, next]) expect(said(member, 'running').at(-1)?.count).toBe(load.concurrency)

      const tookMs = (await numberOf('SELECT extract(epoch FROM max(at)) * 1000 AS n FROM bills')) - beganAt
      const repeats = (await numberOf('SELECT count(*) AS n FROM bills')) - timers
      const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`
      tell(`${timers} timers took ${seconds(tookMs)} from the call of serve, and ${repeats} queries were repeated`)
      // Each member has a pool, so the time in which both run counts twice.
      const ratio = ((tookMs + overlapMs) / neededMs).toFixed(2)
      tell(
        `With ${seconds(overlapMs)} of a second pool, that is ${ratio} times the ${seconds(neededMs)} that one needs`,
      )
    })
  })
})
