/** A leader of the last release ignores an operator's orders. No command may claim otherwise, and that leader goes on. */
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { CronJob } from '../../cli/cron-replicas.js'
import { mandate } from '../../cli/mandate.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { lastRelease, olderPackage } from './older-build.js'

let released: string

beforeAll(async () => {
  released = join(await olderPackage(lastRelease), 'dist/cli/main.js')
}, 300_000)

describeWithKafka('orders beside the last release', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const environment = () => ({ KAFKA_BROKERS: cluster().bootstrap.join() })
  const order = ({ role }: CronJob, verb: string, ...flags: readonly string[]) =>
    mandate([verb, role, ...flags], { environment: environment() })

  /** Gives each order to the replica `old`, which must keep its term and its schedule. */
  async function expectIgnored(job: CronJob): Promise<void> {
    const { term } = await job.until(({ leader }) => leader === 'old')
    // Each pause withdraws the request before it, which would keep the next one out.
    for (const [verb = '', ...flags] of [
      ['trigger', '--due', '2020-01-01T00:00Z'],
      ['pause'],
      ['trigger'],
      ['resume'],
      ['pause'],
    ]) {
      const { code, stdout } = await order(job, verb, ...flags, '--wait-ms', '2500')
      const reason = expect.stringMatching(/^(no-response|running)$/)
      expect([verb, code, JSON.parse(stdout)]).toMatchObject([verb, 4, { outcome: 'unconfirmed', reason }])
    }
    const orderedAt = Date.now()
    const after = await job.until(({ runs }) => runs?.some((run) => run.outcome === 'done' && run.dueAt > orderedAt))
    expect([after.term, after.runs?.[0]?.paused]).toEqual([term, 'unconfirmed'])
  }

  test('its leader confirms nothing, and the next leader of this build obeys the pause', async () => {
    const job = new CronJob('*/2 * * * * *', environment())
    const old = job.start('old', released)
    await job.until(({ runs }) => runs?.some(({ outcome }) => outcome === 'failed'))
    job.start('new')
    expect(await order(job, 'trigger', '--due', 'failed', '--wait-ms', '2500')).toMatchObject({ code: 4 })
    expect(await order(job, 'pause', '--wait-ms', '0')).toMatchObject({ code: 4 })
    await expectIgnored(job)
    expect(old.stderr).not.toMatch(/cannot be|unreadable|ignor|lost/i)
    expect(job.starts().filter(({ dueAt, attempt }) => attempt > 1 || dueAt % 2_000 > 0 || dueAt < 1.6e12)).toEqual([])

    await job.stop('old', 'SIGTERM')
    await job.until(({ leader, runs }) => leader === 'new' && runs?.[0]?.paused === 'confirmed')
    expect(job.starts().filter(({ member }) => member === 'new')).toEqual([])
  })

  test('after a run by hand and a pause under this build, its leader repeats no run and keeps the schedule', async () => {
    const job = new CronJob('*/2 * * * * *', environment())
    job.start('new')
    const isScheduled = ({ outcome }: { readonly outcome: string }): boolean => outcome === 'done'
    await job.until(({ runs = [] }) => runs.filter(isScheduled).length >= 2)
    expect(await order(job, 'pause')).toMatchObject({ code: 0 })
    // The newest row is then that of the oldest due time.
    expect(await order(job, 'trigger', '--due', 'failed', '--id', 'by-hand')).toMatchObject({ code: 0 })
    await job.until(({ runs }) => runs?.some((run) => run.triggerId === 'by-hand' && run.outcome === 'done'))
    const before = job.starts()

    const old = job.start('old', released)
    await job.stop('new', 'SIGTERM')
    await eventually(() => old.events.length > 0)
    await expectIgnored(job)
    expect(old.stderr).not.toMatch(/cannot be|unreadable|ignor|lost/i)
    const dues = job.starts().flatMap(({ member, dueAt }) => (member === 'old' ? [dueAt] : []))
    expect(dues).toEqual([...new Set(dues)])
    expect(dues[0]).toBeGreaterThan(before.at(-1)?.dueAt ?? Number.NaN)
  })
})
