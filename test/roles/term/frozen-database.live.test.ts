/** `progressTimeoutMs` on real Kafka: the PostgreSQL process behind a leader's socket is stopped, and later goes on. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { passes } from '../../../src/base/passes.js'
import { Child } from '../../support/child.js'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { describeOnBothVersions, freshName } from '../../support/kafka-suites.js'
import { committedRecords, guardedTopic, valuesOf } from '../../support/live-member.js'
import { missingServer, postgresql, type Server, startServer } from '../../support/servers.js'
import type { DatabaseLeaderSetup } from '../programs/database-leader.js'

/** Far below the default lease, so only a resignation hands over in time. */
const progressTimeoutMs = 4_000
const handoverMs = 1_000

const said = (member: Child, name: string) => member.events.filter(({ event }) => event === name)

async function standsBy(member: Child): Promise<void> {
  await eventually(async () => {
    const roles = [{ activity: 'standing-by', isHealthy: true, holder: expect.any(String) }]
    expect((await member.ask({})).health).toMatchObject({ isHealthy: true, roles })
  })
}

describeUnless(missingServer(postgresql), 'a leader whose socket to PostgreSQL is frozen', () => {
  let server: Server
  beforeAll(async () => {
    server = await startServer(postgresql)
  })
  afterAll(() => server.stop())

  describeOnBothVersions('on Kafka', (cluster) => {
    test.each([
      ['outside', false],
      ['inside', true],
    ])('%s transact hands over in time, and stands by again', async (where, queriesInTransact) => {
      const brokers = cluster().bootstrap
      const [role, topic] = [freshName('frozen'), await guardedTopic(brokers)]
      const databaseUrl = `postgres://postgres@${server.address}/postgres`
      const start = (memberId: string): Child => {
        const setup = { brokers, databaseUrl, memberId, role, topic, progressTimeoutMs, queriesInTransact }
        const member = Child.start('test/roles/programs/database-leader.js', {
          arguments: [JSON.stringify(setup satisfies DatabaseLeaderSetup)],
        })
        onTestFinished(async () => void (await member.kill()))
        return member
      }
      const first = start('first')
      const { backend, at: beganAt } = await first.next('progress')
      const second = start('second')
      await standsBy(second)
      await first.nextWhere(({ at }) => Number(at) > Number(beganAt) + progressTimeoutMs, 'progress beyond one timeout')
      expect(said(first, 'aborted')).toEqual([])

      process.kill(Number(backend), 'SIGSTOP')
      onTestFinished(() => void passes(() => process.kill(Number(backend), 'SIGCONT')))
      const aborted = await first.next('aborted')
      const { at: ledAt } = await second.next('leads')
      const stalledMs = Number(ledAt) - Number(said(first, 'progress').at(-1)?.at)
      tell(`${where} transact, the standby led ${Math.round(stalledMs - progressTimeoutMs)} ms after the timeout`)
      expect(stalledMs).toBeGreaterThan(progressTimeoutMs)
      expect(stalledMs).toBeLessThan(progressTimeoutMs + handoverMs)
      expect(aborted).toMatchObject({ name: 'TimeoutError', message: expect.stringContaining(role) })
      expect(aborted.message).toContain('progressTimeoutMs')
      await second.next('progress')
      await standsBy(first)
      expect(said(first, 'woke')).toEqual([])

      process.kill(Number(backend), 'SIGCONT')
      const { name: hungStep } = await first.next('woke')
      await first.next('refused')
      // An aborted `transact` rejects with the timeout's own error, which is logged already.
      if (!queriesInTransact) {
        await first.nextWhere(({ message }) => /only logged/.test(String(message)), 'warning of the late error')
      }
      await standsBy(first)

      second.endInput()
      expect(await second.ended, second.stderr).toEqual({ code: 0, signal: null })
      await first.nextWhere((one) => one.event === 'progress' && one.backend !== backend, 'progress in a new term')
      first.endInput()
      expect(await first.ended, first.stderr).toEqual({ code: 0, signal: null })
      const values = valuesOf(await committedRecords(brokers, topic))
      const steps = [first, second].flatMap((member) => said(member, 'progress').map(({ name }) => `${name}`))
      expect(new Set(values.map((value) => value.split(' ')[0]))).toEqual(new Set(steps))
      expect(steps).not.toContain(hungStep)
    })
  })
})
