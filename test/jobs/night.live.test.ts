/** A nightly job on real processes with the default timings. An outside API and a plain reader judge what was billed. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { tell } from '../support/form.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { useLiveClients } from '../support/live.js'
import { projectPath } from '../support/project-root.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import type { BillerSettings } from './programs/biller.js'

interface Charge {
  readonly customer: number
  readonly dueAt: number
  readonly memberId: string
}

const customers = 100
const outageMs = 60_000

describeWithOwnKafka('a nightly job on two replicas', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const newClient = useLiveClients(cluster)

  test('finishes through a deploy, an outage of 60 s, and an API that fails twice', { timeout: 900_000 }, async () => {
    const brokers = [...cluster().bootstrap]
    await makeTopics(brokers, [{ topic: 'invoices', numPartitions: 1 }])
    const charges: Charge[] = []
    const failing = new Set([70, 85])
    const server = createServer((request, response) => {
      void json(request).then((body) => {
        const charge = body as Charge
        if (failing.delete(charge.customer)) response.statusCode = 503
        else charges.push(charge)
        response.end()
      })
    }).listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')

    const due = new Date(Date.now() + 30_000)
    const replicas = new Map<string, Child>()
    const start = (memberId: string): void => {
      const settings: BillerSettings = {
        entryPoint: projectPath('build/src/index.js'),
        brokers,
        memberId,
        cron: `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`,
        api: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
        customers,
        options: { onError: 'retry' },
      }
      const child = Child.start('test/jobs/programs/biller.js', { arguments: [JSON.stringify(settings)] })
      onTestFinished(async () => void (await child.kill()))
      replicas.set(memberId, child)
    }
    const charged = (count: number) =>
      eventually(() => expect(new Set(charges.map(({ customer }) => customer)).size).toBeGreaterThanOrEqual(count))

    for (const memberId of ['a', 'b']) start(memberId)
    await charged(10)
    expect(await replicas.get(charges[0]?.memberId ?? '')?.kill('SIGTERM')).toMatchObject({ code: 0 })
    start('c')
    await charged(40)
    const [broker] = cluster().nodes
    await broker?.kill()
    await delay(outageMs)
    expect(charges.length).toBeLessThan(70)
    await broker?.start()
    await charged(customers)

    const observer = newClient()
    await eventually(async () => expect((await observer.runs('billing'))[1]?.outcome).toBe('done'))
    const outcomes = (await observer.runs('billing')).map(({ outcome }) => outcome).reverse()
    tell(`${charges.length} charges; attempts: ${outcomes.join(', ')}`)
    // A broker that has just started may interrupt a further attempt.
    expect(outcomes.join()).toMatch(/^(interrupted,){2,}failed,failed,done,due$/)
    expect(new Set(charges.map(({ dueAt }) => dueAt)).size).toBe(1)
    // Only the customer whose invoice an error of Kafka has caught is charged again, under the same key.
    expect(charges.length - customers).toBeLessThanOrEqual(outcomes.length - 5)
    const invoices = (await readCommittedLog(brokers, 'invoices')).filter(({ outcome }) => outcome === 'committed')
    expect(invoices.map(({ value }) => Number(value))).toEqual([...Array(customers).keys()])
  })
})
