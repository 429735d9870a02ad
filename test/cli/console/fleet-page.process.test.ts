/** The page of a fleet in Chromium, with 100 members and 100,000 entities. SCREENSHOTS names a folder for pictures of each view. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { startConsole } from '../../../src/cli/console/server.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { Page, View } from './chromium.js'
import { Chromium, describeWithChromium } from './chromium.js'
import { hottest, LargeFleet } from './large-fleet.js'

const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`
const names = texts('#fleet-table tbody th')
const click = (selector: string): string => `document.querySelector('${selector}').click()`
const summarySays = (words: string): string => `${texts('#fleet-summary')}[0].includes('${words}')`

describeWithChromium('the page of a fleet', () => {
  const stop = new AbortController()
  let large: LargeFleet
  let chromium: Chromium
  let url: string
  beforeAll(async () => {
    large = new LargeFleet()
    await large.fill()
    const client = large.clientOf('console')
    const fleetOf = (name: string) => new Fleet({ client, name })
    await fleetOf('tenants').members({ timeoutMs: 120_000 })
    url = (await startConsole({ client, fleetOf, host: '127.0.0.1', port: 0, signal: stop.signal })).url
    chromium = await Chromium.start()
  }, 300_000)
  afterAll(async () => {
    stop.abort()
    await Promise.all([chromium?.close(), large.close()])
  })

  async function open(query: string, view?: View): Promise<Page> {
    const page = await chromium.open(`${url}${query}`, view)
    onTestFinished(() => page.close())
    return page
  }

  test('leads from the overview to a member, its entities and their owners, and follows a move', async () => {
    const page = await open('')
    await page.until(`${texts('.fleet p a')}.length === 1`)
    await page.evaluate(click('.fleet p a'))
    await page.until(`${names}.length === 100`)
    expect(await page.evaluate(`${names}.slice(0, 3)`)).toEqual(['pod-17', 'pod-42', 'pod-00'])
    expect(await page.evaluate(texts('#fleet-troubles p'))).toEqual([
      expect.stringContaining('`finish` has not succeeded'),
      expect.stringContaining(hottest),
      'pod-17 is being decommissioned.',
    ])
    await page.evaluate(click('#fleet-links a[href*=load]'))
    await page.until(`${names}.slice(0, 2).join() === 'pod-42,pod-67'`)
    await page.evaluate(click('#fleet-table a[href$=pod-17]'))
    await page.until(summarySays('100 of 1,000'))
    await page.evaluate(click('#fleet-more a'))
    await page.until(`${names}[0] === 'tenant-10017'`)
    await page.evaluate("document.getElementById('fleet-filter').focus()")
    await page.type('-003')
    await page.until(`${names}.join() === 'tenant-00317'`)
    await page.evaluate(click('#fleet-table a'))
    await page.until(summarySays('pod-17 owns it: placed'))
    await large.handOff('tenant-00317', 5, 'operator')
    await page.until(`${names}.join() === 'pod-05,pod-17' && ${summarySays('moved by an operator')}`)
    expect(page.complaints).toEqual([])
  })

  test.each<[string, View]>([
    ['light', {}],
    ['dark', { scheme: 'dark' }],
    ['phone', { width: 375, height: 800, isPhone: true }],
  ])('fits the window and satisfies axe-core: %s', async (appearance, view) => {
    const page = await open('?fleet=tenants', view)
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
    const check = async (part: string, rows: number): Promise<void> => {
      await page.until(`${names}.length === ${rows}`)
      if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/${part}-${appearance}.png`)
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(view.width ?? 1280)
      const audit =
        "axe.run({ exclude: 'tbody tr:nth-child(n+5)' }).then(({ violations }) => violations.map(({ id }) => id))"
      expect(await page.evaluate(audit)).toEqual([])
    }
    await check('members', 100)
    const linesOfAddress = `{
      const range = new Range()
      range.selectNodeContents(document.querySelector('#fleet-table [data-label=Address]'))
      range.getClientRects().length
    }`
    expect(await page.evaluate(linesOfAddress)).toBe(1)
    await page.evaluate(click('#fleet-troubles a[href*=entity]'))
    await check('entity', 3)
    await page.evaluate(click('#fleet-links a:last-child'))
    await check('entities', 100)
    expect(page.complaints).toEqual([])
  })

  test('tells of an unknown fleet and of a bad name', async () => {
    expect((await fetch(`${url}api/fleet/entity?fleet=tenants&entity=/x`)).status).toBe(400)
    const page = await open('?fleet=nobody')
    expect(await page.until(`${texts('#fleet-problem')}[0]`)).toContain('knows no fleet "nobody"')
    expect(await page.evaluate(texts('#fleet-summary'))).toEqual([''])
  })
})
