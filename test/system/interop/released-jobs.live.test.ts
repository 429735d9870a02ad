/** A job's orders and its pause move between the last release and this build, as in a rolling deploy or a rollback. */
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { CronJob } from '../../cli/cron-replicas.js'
import { mandate, program } from '../../cli/mandate.js'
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

  test.each([
    ['old', 'new'],
    ['new', 'old'],
  ] as const)('%s obeys a pause and a trigger, and %s keeps the pause and repeats no run', async (first, second) => {
    const programs = { old: released, new: program }
    const job = new CronJob('*/2 * * * * *', environment())
    const leader = job.start(first, programs[first])
    await job.until(({ runs = [] }) => runs.filter(({ outcome }) => outcome === 'done').length >= 2)
    expect(await order(job, 'pause')).toMatchObject({ code: 0 })
    // The newest row is then that of the oldest due time.
    expect(await order(job, 'trigger', '--due', 'failed', '--id', 'by-hand')).toMatchObject({ code: 0 })
    await job.until(({ runs }) => runs?.some((run) => run.triggerId === 'by-hand' && run.outcome === 'done'))

    const successor = job.start(second, programs[second])
    await job.stop(first, 'SIGTERM')
    await job.until(({ leader, runs }) => leader === second && runs?.[0]?.paused === 'confirmed')
    const before = job.starts()
    expect(before.filter(({ member }) => member === second)).toEqual([])

    expect(await order(job, 'resume')).toMatchObject({ code: 0 })
    const duesOfSuccessor = () => job.starts().flatMap(({ member, dueAt }) => (member === second ? [dueAt] : []))
    await eventually(() => duesOfSuccessor().length >= 2)
    const dues = duesOfSuccessor()
    expect(dues).toEqual([...new Set(dues)])
    expect(dues[0]).toBeGreaterThan(before.at(-1)?.dueAt ?? Number.NaN)
    expect(leader.stderr + successor.stderr).not.toMatch(/cannot be|unreadable|ignor|lost/i)
  })
})
