/**
 * The console's page in a real Chromium: hostile names, keys, a phone, an outage, accessibility by axe-core, and a thousand roles.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import type { ObservedFleet } from '../../../src/cli/console/fleet-registry.js'
import { startConsole } from '../../../src/cli/console/server.js'
import { FencingToken } from '../../../src/format/token.js'
import type { Page, View } from './chromium.js'
import { Chromium, describeWithChromium } from './chromium.js'
import { away, awayText, FakeClient, pastTerm } from './fake-client.js'

const unstrained = { isSaturated: false, isStranded: false, bytesPerSecond: 0 }

const hostile = `<img src=x onerror="document.title='owned'">`
const quotes = `" onfocus="document.title='owned'" autofocus x="`
const phone: View = { width: 375, height: 800, isPhone: true }

const text = (selector: string): string => `document.querySelector(${JSON.stringify(selector)})?.textContent`
const texts = (selector: string): string =>
  `[...document.querySelectorAll(${JSON.stringify(selector)})].map((one) => one.textContent)`
const isLive = `${text('#connection')} === 'Live'`
const rows = "document.querySelectorAll('#rows tr').length"
const rowOf = (role: string): string =>
  `[...document.querySelectorAll('#rows tr')].find((row) => row.dataset.role === ${JSON.stringify(role)})`

const quickTerms = (length: number) =>
  Array.from({ length }, (_, index) => {
    const at = BigInt(Date.now() - 60_000 + index * 1_000)
    const term = { holder: `pod-${index % 8}`, token: FencingToken.parse(`8:${index}`), term: BigInt(index) }
    return pastTerm({ ...term, beganAt: at, confirmedAt: at, ending: 'vacated', endedAt: at + 5n })
  })

describeWithChromium('the page', () => {
  let chromium: Chromium
  const undo: (() => Promise<unknown>)[] = []
  beforeAll(async () => {
    chromium = await Chromium.start()
  })
  afterEach(async () => {
    for (const step of undo.splice(0).reverse()) await step()
  })
  afterAll(() => chromium.close())

  async function start(client: FakeClient, members: ObservedFleet['members'] = async () => [], named = {}) {
    const fleetOf = () => ({ members }) as ObservedFleet
    const stop = new AbortController()
    const { url, closed } = await startConsole({
      client,
      fleetOf,
      ...named,
      host: '127.0.0.1',
      port: 0,
      signal: stop.signal,
    })
    const end = async (): Promise<void> => {
      stop.abort()
      await closed
    }
    undo.push(end)
    return { url, end }
  }

  /** An address that stays the same while consoles behind it are replaced. A new console could not be sure to get the port of the old one. */
  async function startDoor() {
    let consolePort: number | undefined
    const server = createServer((browser) => {
      if (consolePort === undefined) browser.destroy()
      else pipeline(browser, connect(consolePort, '127.0.0.1'), browser, () => undefined)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    undo.push(async () => void server.close())
    return {
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
      /** Without `url`, connections are closed. */
      leadTo: (url?: string): void => {
        consolePort = url === undefined ? undefined : Number(new URL(url).port)
      },
    }
  }

  async function open(url: string, view?: View): Promise<Page> {
    const page = await chromium.open(url, view)
    undo.push(() => page.close())
    await page.until(isLive)
    return page
  }

  /** Roles with every state and finding. */
  function variety(): FakeClient {
    const client = new FakeClient()
    client.set('prod.orders', { holder: 'orders-1', token: '4242:7', term: 1204, roster: ['orders-2', 'orders-3'] })
    client.set('prod.billing', { token: '4242:31000', expiresInMs: 3_000 })
    client.set('prod.pump', { state: 'expired' })
    client.set('prod.lonely', { roster: [] })
    client.set('prod.unreadable', { state: 'unreadable' })
    client.set('prod.vacant', { state: 'vacant', roster: [] })
    client.set('prod.unproven', { state: 'unproven' })
    client.set('prod.superseded', { authority: 'superseded' })
    client.set('r'.repeat(249), { holder: 'm'.repeat(249), roster: ['n'.repeat(249)] })
    client.histories.set('prod.billing', quickTerms(11))
    client.histories.set('prod.orders', [
      pastTerm({
        holder: 'orders-3',
        term: 900n,
        beganAt: 1_700_000_000_000n,
        beganExact: false,
        confirmedAt: 1_700_000_595_000n,
        ending: 'vacated',
        endedAt: 1_700_000_600_000n,
      }),
      pastTerm({ holder: 'orders-1', term: 1204n, token: FencingToken.parse('4242:7'), beganAt: 1_700_000_601_000n }),
    ])
    return client
  }

  test('shows a name as text wherever it stands, and runs nothing of it', async () => {
    const client = new FakeClient()
    const markup = { holder: hostile, roster: [hostile, quotes] }
    client.set(hostile, { ...markup, state: 'expired' })
    client.set(quotes, { ...markup, token: '7:31000' })
    client.histories.set(hostile, [pastTerm({ holder: hostile })])
    const { url } = await start(client)
    const page = await open(url)
    await page.until(`${rows} === 2`)
    expect(await page.evaluate("[...document.querySelectorAll('#rows th a')].map((a) => a.textContent)")).toEqual([
      quotes,
      hostile,
    ])
    expect(await page.evaluate(`${rowOf(hostile)}.cells[2].textContent`)).toBe(hostile)
    await page.until(`${text('#findings')}.includes(${JSON.stringify(hostile)})`)
    for (const role of [hostile, quotes]) {
      await page.evaluate(`${rowOf(role)}.querySelector('a').click()`)
      await page.until(`${text('#role-title')} === ${JSON.stringify(role)}`)
      await page.until("document.querySelectorAll('#role-terms tr').length > 0")
      expect(await page.evaluate("new URLSearchParams(location.search).get('role')")).toBe(role)
      expect(await page.evaluate('document.title')).toBe(`${role} · mandate`)
      await page.evaluate("document.querySelector('#role a').click()")
    }
    expect(await page.evaluate("document.querySelectorAll('img, [onfocus], [onerror], [autofocus]').length")).toBe(0)
    expect(page.complaints).toEqual([])
  })

  test('names each role under one finding, and gives each banner a remedy', async () => {
    const client = variety()
    client.set('prod.pump', { state: 'expired', authority: 'superseded', roster: ['node-a'] })
    const page = await open((await start(client)).url)
    await page.until(`${text('#findings')}.includes('changes often')`)
    const troubled = ['prod.billing', 'prod.lonely', 'prod.pump', 'prod.superseded', 'prod.unreadable']
    expect(await page.evaluate(`${texts('#findings a')}.sort()`)).toEqual(troubled)
    expect(await page.evaluate(texts('#findings .advice'))).toEqual(troubled.map(() => expect.stringMatching(/\w/)))
    expect(await page.evaluate(texts('#findings code'))).toEqual(['npx --no-install mandate forget prod.pump'])
    await page.evaluate(`${rowOf('prod.pump')}.querySelector('a').click()`)
    await page.until(`${text('#role-findings code')} === 'npx --no-install mandate forget prod.pump'`)
    expect(await page.evaluate(texts('#role-findings li'))).toHaveLength(1)
  })

  test("does not advise to forget the role of a fleet's dead member", async () => {
    const client = new FakeClient()
    client.set('tenants/pod', { state: 'expired', holder: 'pod', roster: [] })
    const { url } = await start(client, async () => [
      { memberId: 'pod', state: 'expired', weight: 1, owned: 7, load: 0, ...unstrained },
    ])
    const page = await open(`${url}?role=tenants/pod`)
    expect(await page.until(`${text('#role-findings')}.includes('Live members') && ${text('#role')}`)).not.toContain(
      'forget',
    )
  })

  test('lets no name hide or turn text around', async () => {
    const client = new FakeClient()
    for (const role of [' ', 'a\u202Eb', 'a\u0000b', 'größe 角色']) client.set(role, { holder: `x${role}` })
    const { url } = await start(client)
    const page = await open(url)
    await page.until(`${rows} === 4`)
    expect(
      await page.evaluate("[...document.querySelectorAll('#rows th a')].map((a) => a.textContent).sort()"),
    ).toEqual(['" "', 'a\\u{0}b', 'a\\u{202e}b', 'größe 角色'].sort())
  })

  test('changes what changes, and nothing else', async () => {
    const client = variety()
    const { url } = await start(client)
    const page = await open(url)
    await page.until(`${rows} === 9`)
    await page.evaluate(`window.kept = ${rowOf('prod.orders')}; window.changes = [];
      new MutationObserver((records) => window.changes.push(...records.map(({ target }) => (target.closest ?? target.parentElement.closest).call(target.closest ? target : target.parentElement, 'tr').dataset.role)))
        .observe(document.getElementById('rows'), { subtree: true, childList: true, characterData: true })`)
    client.set('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310, roster: ['orders-3'] })
    await page.until(`${rowOf('prod.orders')}.cells[2].textContent === 'orders-2'`)
    expect(await page.evaluate(`${rowOf('prod.orders')} === window.kept`)).toBe(true)
    expect(await page.evaluate(`${rowOf('prod.orders')}.innerText`)).toContain('1310')
    expect(await page.evaluate("window.changes.includes('prod.vacant')")).toBe(false)
    client.set('prod.another')
    await page.until(`${rows} === 10`)
    const order = await page.evaluate("[...document.querySelectorAll('#rows tr')].map((row) => row.dataset.role)")
    expect(order).toEqual([...(order as string[])].sort())
    client.set('prod.pump', { holder: 'node-b', token: '7:1', term: 11, roster: ['node-c'] })
    await page.until(`!${text('#findings')}.includes('prod.pump')`)
  })

  test("has a role's standbys in order and who led when, and asks again after a change", async () => {
    const client = variety()
    const { url } = await start(client)
    const page = await open(`${url}?role=prod.orders`)
    await page.until("document.querySelectorAll('#role-terms tr').length === 2")
    expect(await page.evaluate("[...document.querySelectorAll('#role-queue li')].map((li) => li.textContent)")).toEqual(
      ['orders-2', 'orders-3'],
    )
    expect(await page.evaluate("document.querySelectorAll('#role-strip rect').length")).toBe(2)
    expect(await page.evaluate(text('#role-facts'))).toContain('4242:7, which the broker confirms as the newest')
    client.set('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310, roster: ['orders-3'] })
    await page.until("document.querySelectorAll('#role-terms tr').length === 3")
    expect(await page.evaluate("document.querySelector('#role-terms tr').innerText")).toContain('orders-2')
  })

  test('draws and names the time after the last renewal of a crashed leader as silent', async () => {
    const client = new FakeClient()
    const beganAt = Date.now() - 10_000
    const before = (ms: number): bigint => BigInt(beganAt - ms)
    client.set('orders', { holder: 'node-b', token: '7:1', beganAt })
    client.histories.set('orders', [
      pastTerm({
        holder: 'node-a',
        beganAt: before(44_000),
        confirmedAt: before(30_000),
        ending: 'succeeded',
        endedAt: before(0),
      }),
      pastTerm({ holder: 'node-b', token: FencingToken.parse('7:1'), term: 10n, beganAt: before(0) }),
    ])
    const page = await open(`${(await start(client)).url}?role=orders`)
    await page.until("document.querySelectorAll('#role-terms tr').length === 2")
    expect(await page.evaluate(text('#role-terms tr:last-child'))).toContain('14 s, then silent for 30 s')
    expect(await page.evaluate(text('#role-terms tr:last-child td:last-child'))).toBe('fell silent, then taken over')
    expect(await page.evaluate(text('#role-terms tr'))).not.toContain('silent')
    const widthOf = (selector: string): string =>
      `document.querySelector('#role-strip ${selector}').width.baseVal.value`
    expect(await page.evaluate(`${widthOf('.silent')} / ${widthOf(':last-child')}`)).toBeCloseTo(30 / 14)
    expect(await page.evaluate(text('#role-facts'))).toContain('Term began')
    expect(await page.evaluate(`${rowOf('orders')}.cells[7].textContent`)).toMatch(/ ago$/)
  })

  test('counts the silence of an expired lease on while the page is open', async () => {
    const client = new FakeClient()
    client.set('orders', { state: 'expired', expiresInMs: 0, leaseMs: 1_000 })
    const page = await open(`${(await start(client)).url}?role=orders`)
    const length = text('#role-terms [data-label="Duration"]')
    const first = await page.until(`${length}?.includes('then silent for') && ${length}`)
    expect(await page.until(`${length} !== ${JSON.stringify(first)} && ${length}`)).toContain('then silent for')
  })

  test('calls a live lease with a refused token fenced', async () => {
    const page = await open(`${(await start(variety())).url}?role=prod.superseded`)
    await page.until(`${text('#role-facts .state')} === 'fenced'`)
    expect(await page.evaluate(`${rowOf('prod.superseded')}.cells[1].textContent`)).toBe('fenced')
  })

  test('names the cluster, and highlights more than ten recent terms', async () => {
    const client = variety()
    client.histories.set('prod.lonely', quickTerms(10))
    const { url } = await start(client, undefined, { clusterName: 'staging:9092' })
    const page = await open(`${url}?role=prod.billing`)
    await page.until(`${text('#role-findings')}.includes('normal for a lock')`)
    await page.until(`${rowOf('prod.lonely')}.cells[8].textContent === '10'`)
    expect(await page.evaluate(text('#findings'))).toContain('Leader changes often: prod.billing. This is normal')
    expect(await page.evaluate(text('#cluster'))).toBe('staging:9092')
    expect(await page.evaluate('document.title')).toBe('prod.billing · staging:9092')
  })

  test('shows a role that was scaled to zero, with a colour for each holder and a time axis', async () => {
    const client = new FakeClient()
    client.histories.set('orders', quickTerms(8))
    const page = await open(`${(await start(client)).url}?role=orders`)
    await page.until("document.querySelectorAll('#role-terms tr').length === 8")
    expect(await page.evaluate(text('#role-facts .state'))).toBe('vacant')
    const colours = "new Set([...document.querySelectorAll('rect')].map((bar) => getComputedStyle(bar).fill)).size"
    expect(await page.evaluate(colours)).toBe(8)
    expect(await page.evaluate(text('#role-axis span'))).toMatch(/\d\d [A-Z]{3}/)
  })

  test('has the current term in the history before the log is read again', async () => {
    const client = variety()
    const page = await open(`${(await start(client)).url}?role=prod.orders`)
    await page.until("document.querySelectorAll('#role-terms tr').length === 2")
    client.set('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310 })
    const shown = String(await page.until(`${text('#role-facts')}.includes('1310') && ${text('#role-terms')}`))
    expect(shown).toMatch(/^orders-21310/)
    expect(shown.match(/no end recorded/g)).toHaveLength(1)
  })

  test('tells why a run was late apart from how it ended', async () => {
    const runs = [
      { dueAt: 3_000, attempt: 2, outcome: 'failed', reason: 'no-leader' },
      { dueAt: 2_000, attempt: 1, outcome: 'done', reason: 'overlap' },
      { dueAt: 1_000, attempt: 1, outcome: 'skipped', reason: 'late' },
    ]
    const { url } = await start(variety(), undefined, { runsOf: async () => ({ runs }) })
    const page = await open(`${url}?role=prod.orders`)
    await page.until(text('#runs-rows'))
    expect(
      await page.evaluate("[...document.querySelectorAll('#runs-rows tr')].map((row) => row.cells[1].textContent)"),
    ).toEqual([
      'failed, attempt 2; began late: nobody led at the due time',
      'done; began late: the previous run was still going',
      'skipped: the leader was delayed',
    ])
  })

  const inUtc = (ms: number): string => new Date(ms).toISOString()
  const failedRuns = [
    {
      dueAt: 5_000,
      attempt: 1,
      outcome: 'failed',
      failure: { errors: [{ name: 'TypeError' }, { name: 'Error', code: 'EPIPE' }], text: `${hostile}\n\u202e` },
    },
    { dueAt: 1_000, attempt: 2, outcome: 'done', triggerId: hostile },
    { dueAt: 4_000, attempt: 5, outcome: 'failed', failure: { errors: [], interruptions: 5 } },
    { dueAt: 3_000, lastDueAt: 3_500, attempt: 1, outcome: 'skipped', reason: 'paused' },
    { dueAt: 2_001, attempt: 1, outcome: 'failed', failure: { errors: [], signal: 'SIGKILL' } },
    { dueAt: 1_000, attempt: 1, outcome: 'failed', failure: { errors: [], exitCode: 3 } },
  ]

  test('says why runs have failed and when a retry begins, and offers to repeat those that are left', async () => {
    const runs = [{ dueAt: 5_000, attempt: 2, outcome: 'due', retryAt: 86_400_000 }, ...failedRuns]
    const { url } = await start(variety(), undefined, {
      runsOf: async () => ({ runs }),
      clusterWords: ['--topic', 't'],
    })
    const page = await open(`${url}?role=prod.orders`, phone)
    await page.until(text('#runs-rows code'))
    const outcomes =
      "[...document.querySelectorAll('#runs [data-label=Outcome]')].map((one) => [...one.childNodes].map((part) => part.textContent))"
    const repeat = (dueAt: number) => [
      'To repeat it:',
      `npx --no-install mandate trigger prod.orders --due ${inUtc(dueAt)} --id repeat-${dueAt} --topic t`,
    ]
    expect(await page.evaluate(outcomes)).toEqual([
      ['failed', `TypeError, caused by Error (EPIPE): ${hostile}↵\\u{202e}`, ...repeat(5_000)],
      [`done, attempt 2, by hand (id ${hostile})`],
      ['failed, attempt 5', 'given up after 5 attempts without an end', ...repeat(4_000)],
      ['skipped: the job was paused'],
      ['failed', 'killed by SIGKILL', ...repeat(2_001)],
      ['failed', 'exit code 3'],
    ])
    const [retry, due] = (await page.evaluate(
      "import('/text.js').then(({ clock }) => [clock(86400000), clock(5000)])",
    )) as string[]
    expect(await page.evaluate(text('#runs-note'))).toBe(
      `Next, at ${retry}: attempt 2 of the run that was due at ${due}.`,
    )
    expect(await page.evaluate('[document.images.length, document.documentElement.scrollWidth]')).toEqual([0, 375])
    runs.shift()
    await page.until(`${text('#runs-note')}.startsWith('No leader has a schedule')`)
    expect(await page.evaluate(text('#runs code')), 'nobody would take the order').toBeUndefined()
  })

  test('shows a trigger that waits or has lapsed, and promises no run while nobody leads', async () => {
    const client = new FakeClient()
    client.set('bill')
    const due = { dueAt: 6_000, attempt: 1, outcome: 'due' }
    let runs: readonly object[] = [{ ...due, waitingId: hostile }]
    const page = await open(`${(await start(client, undefined, { runsOf: async () => ({ runs }) })).url}?role=bill`)
    expect(await page.until(text('#runs-triggers'))).toBe(`a trigger waits for the leader (id ${hostile}).`)
    expect(await page.evaluate(text('#runs-note'))).toMatch(/^Next due/)
    client.clear('bill')
    runs = [{ ...due, lapsedId: 'x' }]
    await page.until(`/^a trigger has lapsed.*id x/.test(${text('#runs-triggers')})`)
    await page.until(`${text('#runs-note')}.startsWith('No leader has a schedule')`)
  })

  test.each(['light', 'dark'] as const)(
    'shows a paused job without an alarm, and satisfies axe-core: %s',
    async (scheme) => {
      const client = new FakeClient()
      client.set('bill')
      const paused = { dueAt: 7_000, attempt: 1, outcome: 'due', paused: 'confirmed', pausedAt: 6_500 }
      const runs = [paused, { dueAt: 6_000, attempt: 1, outcome: 'done' }, ...failedRuns]
      const source = { runsOf: async () => ({ runs }), recordedRuns: async () => new Map([['bill', runs]]) }
      const page = await open(`${(await start(client, undefined, source)).url}?role=bill`, { scheme })
      await page.until(
        `${text('#role-facts .state')} === 'paused' && ${text('#runs-note code')} === 'npx --no-install mandate resume bill'`,
      )
      expect(await page.evaluate(text('#runs-note'))).toMatch(/^Paused since /)
      expect(await page.evaluate(text('#findings'))).toMatch(/^Job is paused: bill\./)
      expect(
        await page.evaluate("[...document.querySelectorAll('.banner')].map((one) => one.dataset.severity)"),
      ).toEqual(['info', 'info'])
      await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
      expect(await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))')).toEqual([])
      expect(page.complaints).toEqual([])
    },
  )

  test("keeps the selection on a role's page, and the focus in a banner, while they change", async () => {
    const client = variety()
    const runs = [{ dueAt: 1_000, attempt: 1, outcome: 'done', memberId: 'runner' }]
    const { url } = await start(client, undefined, { runsOf: async () => ({ runs }) })
    const page = await open(`${url}?role=prod.orders`)
    await page.until(`document.querySelectorAll('#role-terms tr').length === 2 && ${text('#runs-rows')}`)
    const places = [
      ['#role-terms tr:last-child th', 'orders-3'],
      ['#runs-rows tr:last-child td:last-child', 'runner'],
      ['#role-facts dd:nth-of-type(2)', 'orders-2'],
      ['#role-queue li', 'node-b'],
    ]
    for (const [index, [selector, selected]] of places.entries()) {
      await page.evaluate(`getSelection().selectAllChildren(document.querySelector('${selector}'))`)
      runs.unshift({ dueAt: 2_000 + index, attempt: 1, outcome: 'done', memberId: `new-${index}` })
      client.set('prod.orders', { holder: 'orders-2', token: `4242:${9 + index}`, term: 1310 + index })
      await page.until(
        `${text('#role-terms')}.includes('${1310 + index}') && ${text('#runs')}.includes('new-${index}')`,
      )
      expect(await page.evaluate('String(getSelection()).trim()'), selector).toBe(selected)
    }
    await page.evaluate("document.querySelector('#role a').click(); getSelection().removeAllRanges()")
    await page.evaluate("document.querySelector('#findings a[href$=lonely]').focus()")
    client.set('prod.alone', { roster: [] })
    await page.until(`${text('#findings')}.includes('prod.alone, prod.lonely')`)
    expect(await page.evaluate('document.activeElement.textContent')).toBe('prod.lonely')
  })

  test('keeps the focus and the selection in a table whose rows come, go and change places', async () => {
    const page = await open((await start(new FakeClient())).url)
    const seen = await page.evaluate(`import('/table.js').then(({ fillTable }) => {
      const table = document.body.appendChild(document.createElement('table'))
      const link = (name) => Object.assign(document.createElement('a'), { href: '/?' + name, textContent: name })
      let round = 0
      const fill = (names) => fillTable(table, ['Name', 'Heard'], [...names].map((name) => [link(name), 'at ' + round++]))
      fill('abc')
      table.querySelectorAll('a')[1].focus()
      const cell = table.querySelectorAll('td')[1].firstChild
      getSelection().setBaseAndExtent(cell, 0, cell, 2)
      return ['xabc', 'bcax', 'xcab', 'b'].map((names) => {
        fill(names)
        const order = [...table.querySelectorAll('a')].map((one) => one.textContent).join('')
        return [order, document.activeElement.textContent, String(getSelection())].join(' ')
      })
    })`)
    expect(seen).toEqual(['xabc b at', 'bcax b at', 'xcab b at', 'b b at'])
  })

  test('shows a role of 30 characters on one line, and a line break as a sign', async () => {
    const client = new FakeClient()
    for (const role of ['prod.billing.invoice-scheduler', 'x\ny\r\nz']) client.set(role)
    const page = await open((await start(client)).url)
    await page.until(`${rows} === 2`)
    expect(await page.evaluate("document.querySelector('#rows a').getClientRects().length")).toBe(1)
    expect(await page.evaluate(text('#rows tr:last-child a'))).toBe('x↵y↵z')
  })

  test('says so of a role that nobody knows', async () => {
    const { url } = await start(variety())
    const page = await open(`${url}?role=nobody`)
    await page.until("!document.getElementById('role-missing').hidden")
    expect(await page.evaluate("document.getElementById('role-body').hidden")).toBe(true)
  })

  test('is worked by keys, with a focus that one sees', async () => {
    const { url } = await start(variety())
    const page = await open(url)
    await page.until(`${rows} === 9`)
    const outline =
      'getComputedStyle(document.activeElement).outlineStyle + getComputedStyle(document.activeElement).outlineWidth'
    await page.press('Tab')
    expect(await page.evaluate('document.activeElement.className')).toBe('skip')
    expect(await page.evaluate('document.activeElement.getBoundingClientRect().top >= 0')).toBe(true)
    let focused: unknown
    for (let step = 0; focused !== 'filter' && step < 30; step++) {
      await page.press('Tab')
      focused = await page.evaluate('document.activeElement.id')
      expect(await page.evaluate(outline)).toBe('solid3px')
    }
    await page.type('ORDERS-2')
    await page.until(`${text('#count')} === '1 of 9 roles'`)
    expect(
      await page.evaluate("[...document.querySelectorAll('#rows tr')].filter((row) => row.checkVisibility()).length"),
    ).toBe(1)
    await page.evaluate("document.getElementById('filter').select()")
    await page.type('no standby')
    await page.until(`${text('#count')} === '1 of 9 roles'`)
    await page.press('Tab')
    await page.press('Enter')
    await page.until("!document.getElementById('role').hidden")
    expect(await page.evaluate('document.activeElement.id')).toBe('role-title')
    await page.evaluate('history.back()')
    await page.until("!document.getElementById('overview').hidden")
    expect(await page.evaluate(`document.activeElement === ${rowOf('prod.lonely')}.querySelector('a')`)).toBe(true)
    await page.evaluate('history.forward()')
    await page.until("!document.getElementById('role').hidden")
    expect(await page.evaluate('document.activeElement.id')).toBe('role-title')
    await page.evaluate(`${rowOf('prod.lonely')}.remove(); history.back()`)
    await page.until("!document.getElementById('overview').hidden")
    expect(await page.evaluate('document.activeElement.id'), 'the link is gone').toBe('content')
  })

  test('names a job under each of its states, before "No standby", and ends no failure at a pause', async () => {
    const client = new FakeClient()
    for (const role of ['bill', 'mail', 'sync']) client.set(role, { roster: [] })
    const due = { dueAt: 9_000, attempt: 1, outcome: 'due' }
    const failed = { dueAt: 1_000, attempt: 1, outcome: 'failed' }
    const jobs = new Map<string, readonly object[]>([['mail', [{ ...due, paused: 'confirmed', waitingId: 'x' }]]])
    const page = await open((await start(client, undefined, { recordedRuns: async () => new Map(jobs) })).url)
    await page.until(`${text('#findings')}.includes('Job is paused')`)
    expect(await page.evaluate(texts('#findings :is(strong, a)'))).toEqual([
      ...['Job is paused: ', 'mail', 'Trigger waits: ', 'mail'],
      ...['No standby: ', 'bill', 'mail', 'sync'],
    ])
    jobs.set('bill', [due, failed])
    await page.until(`${text('#announcer')}.startsWith('bill: a run of the job has failed')`)
    jobs.set('bill', [{ ...due, paused: 'confirmed' }, failed])
    jobs.set('sync', [due, { ...failed, outcome: 'running', isOverdue: true }])
    expect(await page.until(`!${text('#announcer')}.startsWith('bill: a run') && ${text('#announcer')}`)).toBe(
      'sync: a run of the job is overdue, and holds up later runs.',
    )
    expect(await page.evaluate(texts('#findings :is(strong, a)'))).toEqual([
      ...['Job fails: ', 'bill', 'Run is overdue: ', 'sync', 'Job is paused: ', 'bill', 'mail'],
      ...['Trigger waits: ', 'mail', 'No standby: ', 'mail'],
    ])
    expect(await page.evaluate(texts('#rows .state'))).toEqual(['failing', 'paused', 'overdue'])
    if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/jobs.png`)
  })

  test('finds a role by each of its findings, also behind an error', async () => {
    const client = variety()
    client.set('bill', { roster: [], token: '7:31000' })
    client.histories.set('bill', quickTerms(11))
    const recordedRuns = async () => new Map([['bill', [{ dueAt: 1_000, attempt: 1, outcome: 'failed' }]]])
    const page = await open((await start(client, undefined, { recordedRuns })).url)
    await page.until(`${text('#findings')}.includes('Job fails: bill') && ${rowOf('bill')}.matches('.restless')`)
    for (const [words, other] of [
      ['no standby', ['prod.lonely']],
      ['changes often', ['prod.billing']],
      ['epoch', ['prod.billing']],
      ['job fails', []],
    ] as const) {
      await page.evaluate("document.getElementById('filter').focus(); document.getElementById('filter').select()")
      await page.type(words)
      const shown = "[...document.querySelectorAll('#rows tr:not([hidden])')].map((row) => row.dataset.role)"
      expect(await page.evaluate(shown), words).toEqual(['bill', ...other])
    }
  })

  test.each(['vacant', 'expired'] as const)('calls the standbys of a role that is %s unconfirmed', async (state) => {
    const client = new FakeClient()
    client.set('orders', { state })
    const page = await open(`${(await start(client)).url}?role=orders`)
    const doubt = "document.getElementById('role-queue-doubt').checkVisibility()"
    await page.until(doubt)
    expect(await page.evaluate(text('#rows .queue'))).toBe('unconfirmed:\nnode-b')
    client.set('orders', { token: '7:1', term: 11 })
    await page.until(`!${doubt} && ${text('#rows .queue')} === 'node-b'`)
  })

  test.each(['Kafka', 'Console'])(
    'calls no lease live and no token confirmed from "%s unreachable" on',
    async (what) => {
      const client = new FakeClient()
      client.set('orders', { leaseMs: 600_000, expiresInMs: 600_000 })
      const { url, end } = await start(client)
      const page = await open(`${url}?role=orders`)
      await page.until(`/the lease is live.*the broker confirms/.test(${text('#role-facts')})`)
      if (what === 'Kafka') client.outage = away
      else await end()
      const shown = `[${text('#role-facts')}, ${text('#rows tr')}, ${text('#outage')}]`
      const [facts, row, outage] = (await page.until(
        `${text('#connection')} === '${what} unreachable' && ${shown}`,
      )) as string[]
      expect(facts).toMatch(/^Stateunknown .*Holdernode-a.*7:0, not checked with the broker.*age not known/)
      expect(row).toMatch(/^ordersunknownnode-a.*unconfirmed/)
      expect(outage).not.toContain('roles()')
      if (what === 'Console') return
      client.outage = undefined
      await page.until(`/the lease is live/.test(${text('#role-facts')}) && ${text('#rows .state')} === 'held'`)
    },
  )

  test.each([
    ['that the console only saw', []],
    ['that the log had', [pastTerm({ holder: 'node-a', term: 10n, ending: 'succeeded', endedAt: 32_000n })]],
  ])('keeps the end of a term %s after compaction', async (_, terms) => {
    const client = new FakeClient()
    client.set('orders', { state: 'expired' })
    const page = await open(`${(await start(client)).url}?role=orders`)
    const oldest = (label: string): string => text(`#role-terms tr:last-child [data-label=${label}]`)
    await page.until(`${oldest('Ending')} === 'fell silent, lease expired'`)
    /** Resolves with the oldest term when the page has read the log again. */
    async function afterTerm(epoch: number, earlier: typeof terms): Promise<unknown> {
      const [token, term] = [`7:${epoch}`, 10 + epoch]
      const logged = pastTerm({ holder: `logged-${epoch}`, token: FencingToken.parse(token), term: BigInt(term) })
      client.histories.set('orders', [...earlier, logged])
      client.set('orders', { holder: 'node-b', token, term })
      return await page.until(
        `${text('#role-terms th')} === 'logged-${epoch}' && [${['Ending', 'From', 'Duration'].map(oldest)}]`,
      )
    }
    const before = await afterTerm(1, terms)
    expect(before).toContain('fell silent, then taken over')
    expect(await afterTerm(2, [])).toEqual(before)
  })

  test("asks for a role's past again where it could not be read", async () => {
    const client = variety()
    const { url } = await start(client)
    const page = await open(url)
    client.outage = away
    await page.evaluate(
      "[...document.querySelectorAll('#rows a')].find((link) => link.textContent === 'prod.orders').click()",
    )
    await page.until(`${text('#role-history-note')}.includes('could not be read')`)
    client.outage = undefined
    await page.until(`${text('#role-history-note')}.endsWith('that compaction has not removed yet.')`)
  })

  test('keeps the terms that it has read when the log cannot be read again', async () => {
    const client = variety()
    const page = await open(`${(await start(client)).url}?role=prod.orders`)
    await page.until("document.querySelectorAll('#role-terms tr').length === 2")
    client.outage = away
    client.set('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310 })
    await page.until(`${text('#role-history-note')}.includes('could not be read')`)
    expect(await page.evaluate(text('#role-terms tr:last-child th'))).toBe('orders-3')
  })

  test('needs no more width than a phone has', async () => {
    const { url } = await start(variety())
    for (const role of ['', '?role=prod.orders', `?role=${'r'.repeat(249)}`]) {
      const page = await open(`${url}${role}`, phone)
      await page.until(role === '' ? `${rows} === 9` : "document.querySelectorAll('#role-terms tr').length > 0")
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375)
      expect(
        await page.evaluate(
          "[...document.body.querySelectorAll('*')].filter((one) => one.checkVisibility() && !one.closest('.unseen, thead, .skip') && one.getBoundingClientRect().right > 376).map((one) => one.outerHTML.slice(0, 80))",
        ),
      ).toEqual([])
    }
  })

  test('says that the cluster is away, and that it is back', async () => {
    const client = variety()
    const { url } = await start(client)
    const page = await open(url)
    client.outage = away
    await page.until(`${text('#outage')}.startsWith('Stale since ')`)
    expect(await page.evaluate(text('#outage'))).toContain(awayText)
    expect(await page.evaluate(text('#connection'))).toBe('Kafka unreachable')
    client.outage = undefined
    await page.until(isLive)
    expect(await page.evaluate(text('#outage'))).toBe('')
  })

  test.each([
    ['', '#outage'],
    ['?fleet=tenants', '#fleet-problem'],
  ])('changes no live region of the page "%s" when only the cause of an outage changes', async (query, banner) => {
    const client = new FakeClient()
    client.set('tenants/pod', { holder: 'pod' })
    const members = async () => {
      if (client.outage !== undefined) throw client.outage
      return [{ memberId: 'pod', state: 'live', weight: 1, owned: 7, load: 0, ...unstrained }]
    }
    const page = await open(`${(await start(client, members as ObservedFleet['members'])).url}${query}`)
    await page.until(`${text('main')}.includes('Members: 1 live')`)
    async function liveTextsAt(cause: string): Promise<unknown> {
      client.outage = coordinationError('TRANSPORT', cause, { retriable: true })
      await page.until(`[${text('#outage')}, ${text(banner)}].every((one) => one.includes('${cause}'))`)
      return await page.evaluate(texts('[role=status], [aria-live]'))
    }
    const first = await liveTextsAt('refused')
    expect(first).toContainEqual(expect.stringMatching(/^Stale since /))
    if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/${banner.slice(1)}.png`)
    expect(await liveTextsAt('timed out')).toEqual(first)
  })

  test('dates a held role by the start of its term, and not by a reconnection', async () => {
    const client = new FakeClient()
    client.set('orders', { state: 'expired' })
    const page = await open(`${(await start(client)).url}?role=orders`)
    client.outage = away
    await page.until(`${text('#role-facts .state')} === 'unknown'`)
    const beganAt = Date.now() - 7_200_000
    client.setUntold('orders', { holder: 'node-c', token: '7:1', term: 11, beganAt })
    client.outage = undefined
    await page.until(`${text('#role-facts .state')} === 'held'`)
    const began = await page.evaluate(`import('/text.js').then(({ clock }) => clock(${beganAt}))`)
    expect(await page.evaluate(text('#role-facts dd'))).toBe(`held the lease is live, since ${began}`)
    expect(await page.evaluate(text('#rows [data-label="Last change"]'))).toBe('2 h ago')
    client.clear('orders')
    await page.until(`${text('#role-facts dd')}.startsWith('vacant nobody holds the role, seen since ')`)
  })

  test('names no owner of an entity whose last owner has expired', async () => {
    const client = new FakeClient()
    client.set('tenants/pod', { holder: 'pod', state: 'expired' })
    const fleetOf = () => ({
      members: async () => [{ memberId: 'pod', state: 'expired', weight: 1, owned: 1, load: 0, ...unstrained }],
      describe: async () => ({ entity: 'acme', state: 'expired', owner: 'pod', term: '1', reason: 'placement' }),
      history: async () => [{ owner: 'pod', term: '1' }],
    })
    const page = await open(`${(await start(client, undefined, { fleetOf })).url}?fleet=tenants&entity=acme`)
    await page.until(text('#fleet-table tbody'))
    expect(await page.evaluate(text('#fleet-summary'))).toBe('Nobody owns it now. Its last owner was pod.')
    expect(await page.evaluate(text('#fleet-troubles'))).toMatch(/^Dead members: pod\./)
  })

  test('says that the console is away, and has everything anew when it is back', async () => {
    const client = variety()
    const door = await startDoor()
    const { url, end } = await start(client)
    door.leadTo(url)
    const page = await open(door.url)
    await page.until(`${rows} === 9`)
    door.leadTo()
    await end()
    await page.until(`${text('#connection')} === 'Console unreachable'`)
    client.clear('prod.vacant')
    client.setUntold('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310 })
    door.leadTo((await start(client)).url)
    await page.until(`${isLive} && ${rows} === 8 && ${rowOf('prod.orders')}.cells[2].textContent === 'orders-2'`)
  })

  test('leaves a connection to further pages, for browsers have six a host and hidden pages keep none', async () => {
    const { url } = await start(variety())
    const hide = (isHidden: boolean): string =>
      `Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true }); document.dispatchEvent(new Event('visibilitychange'))`
    const pages: Page[] = []
    for (let count = 0; count < 7; count++) {
      const page = await open(url)
      pages.push(page)
      await page.evaluate(hide(true))
      expect(await page.evaluate(text('#connection'))).toBe('Reading the cluster …')
    }
    await pages[0]?.evaluate(hide(false))
    await pages[0]?.until(isLive)
  })

  test('says an error aloud, and neither renewals nor what was there before', async () => {
    const client = variety()
    const { url } = await start(client)
    const page = await open(url)
    await page.until(`${rows} === 9`)
    await page.evaluate(
      "window.said = []; new MutationObserver(() => window.said.push(document.getElementById('announcer').textContent)).observe(document.getElementById('announcer'), { childList: true })",
    )
    client.set('prod.orders', { expiresInMs: 30_000, holder: 'orders-2', token: '4242:9', term: 1310 })
    client.set('prod.lonely', { state: 'expired', roster: [] })
    await page.until(`${text('#announcer')} !== ''`)
    expect(await page.evaluate('window.said')).toEqual(['prod.lonely: the lease expired and nobody took over.'])
  })

  test('says nothing of a normal takeover, and corrects an error that it has said', async () => {
    const client = variety()
    const page = await open((await start(client)).url)
    await page.until(`${rows} === 9`)
    const stateIs = (state: string) => page.until(`${rowOf('prod.orders')}.cells[1].textContent === '${state}'`)
    client.set('prod.orders', { state: 'expired' })
    await stateIs('expired')
    client.set('prod.orders', { holder: 'orders-2', token: '4242:9', term: 1310 })
    await stateIs('held')
    client.set('prod.lonely', { state: 'expired', roster: [] })
    const first = 'prod.lonely: the lease expired and nobody took over.'
    expect(await page.until(text('#announcer'))).toBe(first)
    client.set('prod.lonely', { holder: 'late', token: '7:1', term: 11 })
    expect(await page.until(`${text('#announcer')} !== '${first}' && ${text('#announcer')}`)).toBe(
      'prod.lonely: the error has ended, and late leads.',
    )
  })

  test.each([
    { name: 'all roles, light', path: '' },
    { name: 'all roles, dark', path: '', scheme: 'dark' as const },
    { name: 'a role, light', path: '?role=prod.orders' },
    { name: 'a role, dark', path: '?role=prod.pump', scheme: 'dark' as const },
    { name: 'all roles, on a phone', path: '', ...phone },
  ])('satisfies axe-core: $name', async ({ path, ...view }) => {
    const client = variety()
    client.set('tenants/pod', { holder: 'pod', roster: [] })
    const { url } = await start(client, async () => [
      { memberId: 'pod', state: 'live', weight: 1, owned: 7, load: 0, ...unstrained },
    ])
    const page = await open(`${url}${path}`, view)
    await page.until(path === '' ? `${rows} === 9` : "document.querySelectorAll('#role-terms tr').length > 0")
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
    const violations = (): Promise<unknown> =>
      page.evaluate(`axe.run().then(({ violations }) => violations.map(({ id, nodes }) =>
        [id, ...nodes.map(({ html, failureSummary }) => html + ' ' + failureSummary)]))`)
    expect(await violations()).toEqual([])
    client.outage = away
    await page.until(`${text('#outage')} !== ''`)
    expect(await violations()).toEqual([])
    expect(page.complaints).toEqual([])
  })

  test('shows a saturated member, its bytes, and work that nobody serves', async () => {
    const client = new FakeClient()
    for (const pod of ['a', 'b']) client.set(`tenants/${pod}`, { holder: pod, roster: [] })
    const common = { weight: 1, owned: 0, load: 0.75, ...unstrained }
    const { url } = await start(client, async () => [
      { ...common, memberId: 'a', state: 'live', isSaturated: true, bytesPerSecond: 789 },
      { ...common, memberId: 'b', state: 'draining', unserved: 'the partitions' },
    ])
    await (await open(url)).until(`${text('#fleet-findings')}.includes('nobody serves')`)
    const page = await open(`${url}?fleet=tenants`)
    await page.until(`${text('#fleet-troubles')}.includes('Nobody serves the partitions')`)
    expect(await page.evaluate(text('#fleet-table'))).toMatch(/saturated.*75\u00a0%789/)
  })

  test('is quick with a thousand roles and a hundred renewals a second', async () => {
    const client = new FakeClient()
    const roles = Array.from({ length: 1_000 }, (_, index) => `prod.role-${String(index).padStart(4, '0')}`)
    for (const role of roles) client.set(role, { expiresInMs: 20_000 })
    const { url } = await start(client)
    const page = await chromium.open(url)
    undo.push(() => page.close())
    const renderedMs = Number(
      await page.until(`${rows} === 1000 && ${text('#count')} === '1000 roles' && performance.now()`),
    )
    await page.until(isLive)
    await page.evaluate(`window.tasks = [];
      new PerformanceObserver((list) => window.tasks.push(...list.getEntries().map(({ duration }) => Math.round(duration)))).observe({ type: 'longtask' });
      window.shown = new Set(); new MutationObserver((records) => { for (const { target } of records) window.shown.add(target.parentElement?.closest('tr')?.dataset.role) })
        .observe(document.getElementById('rows'), { subtree: true, childList: true, characterData: true })`)
    /** CPU time of the page's main thread meanwhile. */
    const busyMsOf = async (action: () => Promise<unknown>): Promise<number> => {
      const before = await page.busyMs()
      await action()
      return Math.round((await page.busyMs()) - before)
    }
    /** Ten at a time, ten times a second. */
    const flow = async (change: (role: string, round: number) => void) => {
      let busiestMs = 0
      for (let round = 0; round < 60; round++) {
        for (let index = 0; index < 10; index++) change(roles[(round * 10 + index) % roles.length] ?? '', round)
        const busyMs = await busyMsOf(() => new Promise((resolve) => setTimeout(resolve, 100)))
        busiestMs = Math.max(busiestMs, busyMs)
      }
      const tasks = await page.evaluate('(() => { const tasks = window.tasks; window.tasks = []; return tasks })()')
      return { busiestMs, tasks }
    }
    const renewals = await flow((role) => client.setUntold(role, { expiresInMs: 30_000 }))
    const changes = await flow((role, round) =>
      client.set(role, { holder: `node-${round}`, token: `7:${round}`, term: 100 + round }),
    )
    const spin = `(() => { const end = performance.now() + 2_000; while (performance.now() < end); })()`
    expect(await busyMsOf(() => page.evaluate(spin)), 'a long task is seen').toBeGreaterThan(300)
    let typedMs: unknown
    const typedBusyMs = await busyMsOf(async () => {
      typedMs = await page.evaluate(`(() => {
        const filter = document.getElementById('filter'); const began = performance.now()
        filter.value = '07'; filter.dispatchEvent(new Event('input')); document.body.getBoundingClientRect()
        return Math.round(performance.now() - began)
      })()`)
    })
    const measured = { renderedMs: Math.round(renderedMs), renewals, changes, typedMs, typedBusyMs }
    console.log(
      `1,000 roles: shown after ms; under renewals and changes the most CPU ms in a tenth of a second, and long tasks of ms; a filter's ms: ${JSON.stringify(measured)}`,
    )
    expect(await page.evaluate('window.shown.size'), 'the rows did change').toBeGreaterThan(500)
    expect(typedBusyMs).toBeLessThan(500)
    for (const { busiestMs } of [renewals, changes]) expect(busiestMs).toBeLessThan(300)
  })
})
