/** The shipped rules in a real Prometheus, on pages whose counters are above zero at the first scrape. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { collectMetrics } from '../../src/metrics/index.js'
import { describeUnless } from '../support/describe-unless.js'
import { freePort } from '../support/free-ports.js'
import { silentLogger } from '../support/logger.js'
import { clock, freshCluster, newClient } from '../support/memory.js'
import { missingPrometheus, Prometheus } from './prometheus.js'
import { requiring, rulesOf } from './rules.js'

/** Serves the page of a process that began `ageMs` ago, and whose job failed at once. Returns its port. */
async function failedProcess(role: string, ageMs: number): Promise<number> {
  freshCluster()
  clock.stepWall(Date.now() - ageMs - clock.wallNow())
  const [client, registry] = [newClient({ logger: silentLogger }), new Registry()]
  collectMetrics({ client, registry })
  void client.schedule(role, '*/5 * * * * *', () => Promise.reject(new Error('Broken')))
  // The parser of cron loads in real time.
  await vi.dynamicImportSettled()
  await clock.advance(7_000)
  const page = await registry.metrics()
  expect(page).toMatch(/^mandate_runs_total.*"failed".* [12]$/m)
  const server = createServer((_request, response) =>
    response.setHeader('content-type', registry.contentType).end(page),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

describeUnless(missingPrometheus, 'Prometheus', () => {
  test('alerts on the job of a new process only, beside a target label role', { timeout: 200_000 }, async () => {
    const ports = [await failedProcess('new', 10_000), await failedProcess('old', 24 * 3_600_000)]
    const rules = [rulesOf('alerts.yml'), requiring(['new', 'old', 'missing'])]
    await using prometheus = new Prometheus(await freePort(), rules, '1s')
    for (const port of ports) prometheus.addTarget(port)
    await vi.waitFor(
      async () => {
        expect(await prometheus.query('count_over_time(mandate:age_seconds[5m]) > 2')).toHaveLength(2)
        const alerts = (await prometheus.query('ALERTS')).map(({ labels }) => `${labels.alertname} ${labels.role}`)
        expect(alerts.sort()).toEqual(['MandateJobFailing new', 'MandateRoleVacant missing'])
      },
      { timeout: 150_000, interval: 500 },
    )
  })
})
