/** The console shows the members of fleets under their fleet: real fleets on the cluster in memory, and the page in Chromium. */
import { expect, onTestFinished, test } from 'vitest'
import { startConsole } from '../../../src/cli/console/server.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { Chromium, describeWithChromium } from './chromium.js'

const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`
const markup = '<img src=x>'

describeWithChromium('the console', () => {
  test('shows members under their fleet, drops those that leave, and keeps other roles with a slash', async () => {
    const kafka = new MemoryCluster()
    function clientOf(memberId: string): CoordinationClient {
      const client = new CoordinationClient({ kafka, memberId })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      return client
    }
    const memberOf = (name: string, id: string) =>
      new Fleet({ client: clientOf(id), name, version: '1.4', placement: 'here' })
    const [stays, leaves] = [memberOf('tenants', markup), memberOf('tenants', 'pod-b')]
    for (const fleet of [stays, leaves, memberOf('devices', 'pod-c')]) await fleet.join()
    await Promise.all(Array.from({ length: 300 }, (_, index) => stays.open(`tenant-${index}`)))
    const client = clientOf('worker')
    for (const role of ['jobs/worker', 'tenants/nightly']) await client.acquire(role)
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const fleetOf = (name: string) => new Fleet({ client, name })
    const { url } = await startConsole({ client, fleetOf, host: '127.0.0.1', port: 0, signal: stop.signal })

    expect(await (await fetch(`${url}api/roles/tenants%2Fpod-b`)).json()).toMatchObject({
      fleet: 'tenants',
      member: { memberId: 'pod-b', state: 'live', owned: 0, version: '1.4' },
      findings: [],
    })
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(url)
    await page.until(`${texts('.fleet th a')}.length === 3`)
    expect(await page.evaluate(texts('.fleet th a'))).toEqual(['pod-c', markup, 'pod-b'])
    expect(await page.evaluate(texts('summary'))).toContain('tenants Members: 2 live. Entities and shards: 300.')
    await leaves.leave()
    await page.until(`${texts('.fleet th a')}.length === 2 && ${texts('#rows a')}.length === 2`)
    expect(await page.evaluate(texts('#rows a'))).toEqual(['jobs/worker', 'tenants/nightly'])
    expect(page.complaints).toEqual([])
  })
})
