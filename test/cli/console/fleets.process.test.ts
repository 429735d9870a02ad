/** The console shows the members of fleets under their fleet: real fleets on the cluster in memory, and the page in Chromium. */

import { execFileSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { systemRuntime } from '../../../src/base/runtime.js'
import { startConsole } from '../../../src/cli/console/server.js'
import { internalsOf } from '../../../src/client/internals.js'
import type { MethodTurn } from '../../../src/entities/index.js'
import { defineEntity } from '../../../src/entities/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { durableFleets } from '../../../src/fleet/observe/durable-fleets.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { storeStoppedMessage } from '../../fleet/messages/stopped.js'
import { nameIn, partitions } from '../../fleet/partitions/pods.js'
import { eventually } from '../../support/eventually.js'
import { silentLogger } from '../../support/logger.js'
import { Chromium, describeWithChromium } from './chromium.js'

const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`
const markup = '<img src=x>'

/** Starts a console until the test ends, and returns its address. */
async function consoleOf(client: CoordinationClient): Promise<string> {
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const fleetOf = (name: string) => new Fleet({ client, name })
  const { url } = await startConsole({
    client,
    fleetOf,
    durableFleets: (options) => durableFleets(internalsOf(client), options),
    host: '127.0.0.1',
    port: 0,
    signal: stop.signal,
  })
  return url
}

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
    const url = await consoleOf(client)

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

  /** The members w1 and w2 of the durable fleet `accounts` with two partitions each, and a console on a link of its own. */
  async function twoMembers() {
    const kafka = new MemoryCluster()
    const links = { w1: kafka.link(), w2: kafka.link(), console: kafka.link() }
    function clientOf(memberId: keyof typeof links): CoordinationClient {
      const client = new CoordinationClient({ kafka: links[memberId], memberId, logger: silentLogger })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      return client
    }
    const durable = { initial: () => ({}), partitions }
    const [w1, w2] = [clientOf('w1'), clientOf('w2')]
    const fleet = new Fleet({ client: w1, name: 'accounts', placement: 'partition', durable })
    await fleet.join()
    await new Fleet({ client: w2, name: 'accounts', placement: 'partition', durable }).join()
    await new Fleet({ client: w1, name: 'devices' }).join()
    await eventually(async () => expect(await fleet.members()).toMatchObject([{ owned: 2 }, { owned: 2 }]))
    const url = await consoleOf(clientOf('console'))
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    return { links, fleet, open: (query: string) => chromium.open(`${url}${query}`) }
  }
  const summary = `${texts('#fleet-summary')}[0]`

  test('calls no member live while Kafka is unreachable, and counts the time since each was heard', async () => {
    const { links, open } = await twoMembers()
    const list = await open('')
    const [members, entities] = [await open('?fleet=accounts'), await open('?fleet=accounts&contains=')]
    const entity = await open(`?fleet=accounts&entity=${nameIn(0)}`)
    async function expectShown(member: string, partition: string, owning: RegExp): Promise<void> {
      await list.until(`${texts('summary')}[0] === 'accounts Members: 2 ${member}. Partitions: 4.'`)
      await members.until(`${summary} === 'Members: 2 ${member}. Partitions: 4.'`)
      await members.until(`${texts('#fleet-table .state')}.join() === '${member},${member}'`)
      await entities.until(`${texts('#fleet-table .state')}.join() === '${Array(4).fill(partition)}'`)
      await entity.until(`${owning}.test(${summary})`)
    }
    await expectShown('live', 'held', /^w\d owns its partition 0:/)
    await list.evaluate("document.querySelector('summary').click()")
    links.console.cut()
    await list.until(`${texts('#connection')}[0] === 'Kafka unreachable'`)
    expect(await list.evaluate(texts('.fleet .state'))).toEqual(['unknown', 'unknown', 'unknown'])
    await expectShown('unknown', 'unknown', /^w\d owned its partition 0 at the last reading:/)
    expect(await members.evaluate(`${texts('#fleet-problem')}[0]`)).toMatch(/^Not up to date since /)
    // A member renews every 10 s, so only a time that counts on gets to 15 s.
    const heard = texts(':is(.fleet[open], #fleet-table) [data-label="Last heard"]')
    for (const page of [list, members])
      await page.until(`${heard}.filter((text) => /^(1[5-9]|[2-5]\\d) s|min/.test(text)).length === 2`)
    links.console.heal()
    await expectShown('live', 'held', /^w\d owns its partition 0:/)
    await members.until(`${texts('#fleet-problem')}[0] === ''`)
  })

  test('finds members by the filter, and lists for one member no entity of another', async () => {
    const { fleet, open } = await twoMembers()
    const list = await open('')
    await list.until(`${texts('.fleet th a')}.length === 3`)
    const inSight = `[...document.querySelectorAll('summary strong, .fleet th a')].filter((one) => one.checkVisibility()).map((one) => one.textContent)`
    for (const [text, shown, count] of [
      [' W2', ['accounts', 'w2'], '1 of 2 fleets below'],
      ['devices/w1', ['devices', 'w1'], '1 of 2 fleets below'],
      ['devi', ['devices'], '1 of 2 fleets below'],
      ['live', ['accounts', 'w1', 'w2', 'devices', 'w1'], '2 fleets below'],
      ['w3', [], '0 of 2 fleets below'],
      [' ', ['accounts', 'devices'], '2 fleets below'],
    ] as const) {
      await list.evaluate("document.getElementById('filter').focus(); document.getElementById('filter').select()")
      await list.type(text)
      expect(await list.evaluate(`[${inSight}, ${texts('#to-fleets')}[0]]`), text).toEqual([shown, count])
    }

    const owners = await Promise.all([0, 1, 2, 3].map(async (at) => (await fleet.describe(nameIn(at))).owner))
    const [foreign, own] = [owners.indexOf('w1'), owners.indexOf('w2')]
    const page = await open(`?fleet=accounts&owner=w2&contains=${nameIn(foreign)}`)
    await page.until(`${summary}.endsWith('belongs to the partition ${foreign}, which w2 does not own.')`)
    expect(await page.evaluate(texts('#fleet-table tbody a'))).toEqual([])
    await page.evaluate(
      "document.getElementById('fleet-filter').focus(); document.getElementById('fleet-filter').select()",
    )
    await page.type(nameIn(own))
    await page.until(`${texts('#fleet-table tbody a')}.join() === '${nameIn(own)},w2'`)
  })

  test("lists the partitions of a fleet, and finds an entity's partition and owner by its name", async () => {
    const client = new CoordinationClient({ kafka: new MemoryCluster(), memberId: 'pod-a' })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const durable = { initial: () => ({}), partitions }
    await new Fleet({ client, name: 'accounts', placement: 'partition', durable }).join()
    const url = await consoleOf(client)
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(`${url}?fleet=accounts`)
    const [names, summary] = [texts('#fleet-table tbody th'), `${texts('#fleet-summary')}[0]`]
    await page.until(`${summary} === 'Members: 1 live. Partitions: 4.'`)
    await page.evaluate("document.querySelector('#fleet-links a:last-child').click()")
    await page.until(`${names}.join() === '/@state/0,/@state/1,/@state/2,/@state/3'`)
    await page.evaluate("document.getElementById('fleet-filter').focus()")
    await page.type(nameIn(2))
    await page.until(`${names}.join() === '${nameIn(2)}' && ${summary}.endsWith('belongs to the partition 2.')`)
    expect(await page.evaluate(texts('#fleet-table tbody a'))).toEqual([nameIn(2), 'pod-a'])
    expect(await page.evaluate(texts('#fleet-table [data-label=State]')), 'no such entity exists').toEqual([
      'not looked up',
    ])
    expect(await page.evaluate(summary)).toContain(`If an entity named ${nameIn(2)} exists`)
    await page.evaluate("document.querySelector('#fleet-table a').click()")
    await page.until(
      `${summary} === 'pod-a owns its partition 2: assigned to even out the shares.' && ${names}.join() === 'pod-a'`,
    )
    expect(await page.evaluate(texts('#fleet-troubles'))).toEqual([expect.stringContaining('even a mistyped one')])
    expect(page.complaints).toEqual([])
  })

  test('shows a fleet with a stopped message', async () => {
    const client = new CoordinationClient({ kafka: new MemoryCluster(), memberId: 'pod-a', logger: silentLogger })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    await storeStoppedMessage(client, 'accounts')
    const durable = { initial: () => ({}), partitions: 1, receive: () => undefined }
    await new Fleet({ client, name: 'accounts', placement: 'partition', durable }).join()
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(await consoleOf(client))
    await page.until(
      `${texts('#fleet-findings .banner')}.join().startsWith('Fleets with a message that came back from a stale replica: accounts')`,
    )
    await page.evaluate("document.querySelector('#fleet-findings a').click()")
    expect(await page.until(`${texts('#fleet-troubles .banner')}[0]`)).toMatch(/^Stopped messages: 1\./)
  })

  test('shows a held message with its reason and both commands', async () => {
    const client = new CoordinationClient({ kafka: new MemoryCluster(), memberId: 'pod-a', logger: silentLogger })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const Card = defineEntity({
      name: 'cards',
      partitions: 1,
      initial: () => ({ sum: 0 }),
      methods: { charge: (card, amount: number) => (card.sum += amount) },
    })
    const Order = defineEntity({
      name: 'orders',
      partitions: 1,
      initial: () => ({}),
      methods: {
        async place(_order, _input: null, turn) {
          for (const amount of [10, -10]) await turn.of(Card).get('ann').charge(amount)
          throw new Error(`No carrier ${markup}`)
        },
      },
    })
    for (const definition of [Card, Order]) await definition.serve({ client })
    await (await client.acquire('shop')).send(Order.message("O'Neil").place(null))
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(`${await consoleOf(client)}?fleet=orders`)
    const held = /^The message \w+ \(place\) to O'Neil is held, because .*No carrier <img src=x>/
    await page.until(`${held}.test(${texts('#fleet-troubles .banner')}[0])`)
    expect(await page.evaluate(texts('#fleet-troubles code'))).toEqual(
      ['keep', 'repeat'].map(
        (choice) => `npx --no-install mandate fleet retry orders 'O'\\''Neil' --inner-calls ${choice}`,
      ),
    )
    if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/held.png`)
    expect(page.complaints).toEqual([])
  })

  test('names a stuck message with its error as text, and shows the fleet as unserved when its member has left', async () => {
    const kafka = new MemoryCluster()
    function clientOf(memberId: string): CoordinationClient {
      const client = new CoordinationClient({ kafka, memberId, logger: silentLogger })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      return client
    }
    const receive = (_state: object, body: unknown, turn: unknown): undefined => {
      if (body === 'wait') return (turn as MethodTurn).postpone()
      throw new Error(`No account ${markup}`)
    }
    const durable = { initial: () => ({}), partitions, receive }
    const fleet = new Fleet({ client: clientOf('pod-a'), name: 'accounts', placement: 'partition', durable })
    await fleet.join()
    const feeder = await clientOf('feeder').acquire('feeder')
    for (const body of [30, 'private', 'private']) await feeder.send(fleet.message('acme', body))
    const [stuck, ...behind] = (await fleet.messages('acme')).messages.map(({ id }) => id)
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(await consoleOf(clientOf('console')))
    const picture = async (name: string, shown = page): Promise<void> => {
      if (process.env.SCREENSHOTS) await shown.screenshot(`${process.env.SCREENSHOTS}/${name}.png`)
    }
    const [findings, troubles] = [texts('#fleet-findings .banner'), texts('#fleet-troubles .banner')]
    await page.until(`${findings}.join().startsWith('Fleets with a stuck message: accounts')`)
    await picture('stuck-overview')
    await page.evaluate("document.querySelector('#fleet-findings a').click()")
    const named = /^The message \w+ to acme has failed \d+ times: No account <img src=x>Correct/
    await page.until(`${named}.test(${troubles}[0])`)
    expect(await page.evaluate(texts('#fleet-troubles code'))).toEqual([
      'npx --no-install mandate fleet messages accounts acme',
      `npx --no-install mandate fleet discard accounts acme ${stuck}`,
    ])
    await picture('stuck-fleet')
    await page.evaluate("document.querySelector('#fleet-troubles a').click()")
    await page.until(`${texts('#fleet-title')}[0] === 'acme in accounts' && ${named}.test(${troubles}[0])`)
    await page.until(`${troubles}[1].startsWith('Messages and timers behind it: 2,')`)
    expect(await page.evaluate(texts('#fleet-troubles li'))).toEqual(
      behind.map((id) => expect.stringContaining(`${id} from feeder`)),
    )
    const listed = "fetch('/api/fleet/messages?fleet=accounts&entity=acme').then((answer) => answer.text())"
    expect(await page.evaluate(listed)).not.toContain('private')
    expect(await page.evaluate('document.images.length')).toBe(0)

    const names = ['-x', "O'Neil  & $HOME", markup, 'a\n\u200bé\\n', '*']
    const quoting = `import('/commands.js').then(({ commandLine }) => commandLine('[%s]', ${JSON.stringify(names)}))`
    const line = String(await page.evaluate(quoting))
    expect(line).not.toMatch(/\p{C}/u)
    expect(execFileSync('bash', ['-c', `mandate() { printf "$@"; }; ${line}`], { encoding: 'utf8' })).toBe(
      `[--][${names.join('][')}]`,
    )

    expect(await page.evaluate(texts('#fleet-troubles code'))).toContain(
      'npx --no-install mandate fleet retry accounts acme',
    )
    await feeder.send(fleet.message('calm', 'wait'))
    await page.evaluate("document.querySelectorAll('#fleet-links a')[1].click()")
    await page.until(`${troubles}[1] === 'In backoff after a failure, or postponed: calm (1 due)'`)
    await page.evaluate("[...document.querySelectorAll('#fleet-troubles a')].at(-1).click()")
    await page.until(
      `${texts('#fleet-troubles code')}.includes('npx --no-install mandate fleet discard --all --keep-timers accounts calm')`,
    )
    expect(await page.evaluate(`${texts('#fleet-troubles code')}[0]`)).toBe(
      'npx --no-install mandate fleet messages accounts calm',
    )
    expect(await page.evaluate(`${troubles}[0]`)).toContain('waits for a retry, or its method has postponed it')
    await picture('paused-entity')

    await page.evaluate("document.querySelector('#fleet-links a').click()")
    await fleet.leave()
    const isUnserved = `${findings}.join().startsWith('Fleets with stored state and no member: accounts')`
    await page.until(isUnserved)
    const later = await chromium.open(await consoleOf(clientOf('later')))
    await later.until(isUnserved)
    await picture('unserved-overview', later)
    await later.evaluate("document.querySelector('#fleet-findings a').click()")
    expect(await later.until(`${troubles}[0]`)).toMatch(/^Unserved: /)
    await fleet.join()
    await later.until(`!${troubles}.join().includes('Unserved') && !${findings}.join().includes('no member')`)
    expect([...page.complaints, ...later.complaints]).toEqual([])
  })

  test.each(['brokers', 'holders'])('shows problems first and fleets folded at once, by the %s’ clocks', async (by) => {
    const leaseMs = 600_000
    const [deadMs, lateMs] = [leaseMs + 900_000, 0.6 * leaseMs]
    let brokersBehindMs = deadMs
    const kafka = new MemoryCluster({ runtime: { ...systemRuntime, wallNow: () => Date.now() - brokersBehindMs } })
    // Without this request, Kafka does not tell the age of a lease.
    if (by === 'holders') kafka.rule({ api: 'ListTransactions', times: Infinity }, { do: 'answer', errorCode: 15 })
    const doomed = kafka.link()
    /** This client's clock is `agoMs` behind. If that is above 0, the client dies with `doomed`. */
    function clientOf(memberId: string, agoMs = 0): CoordinationClient {
      const runtime = { ...systemRuntime, wallNow: () => Date.now() - agoMs }
      const client = new CoordinationClient({ kafka: agoMs > 0 ? doomed : kafka, memberId, leaseMs, runtime })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      return client
    }
    const dead = clientOf('dead', deadMs)
    const first = new Fleet({ client: dead, name: 'old-10', placement: 'here' })
    await first.join()
    await first.open('acme')
    for (let index = 11; index < 25; index++) await new Fleet({ client: dead, name: `old-${index}` }).join()
    await dead.acquire('nightly')
    brokersBehindMs = lateMs
    await new Fleet({ client: clientOf('b', lateMs), name: 'tenants' }).join()
    doomed.cut()
    brokersBehindMs = 0
    await new Fleet({ client: clientOf('a'), name: 'devices' }).join()
    await new Fleet({ client: clientOf('a2'), name: 'tenants' }).join()
    const client = clientOf('console')
    const url = await consoleOf(client)
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(url)
    const picture = async (name: string): Promise<void> => {
      if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/${name}.png`)
    }
    await page.until(`${texts('.fleet')}.length === 17 && ${texts('#rows a')}.length === 1`)
    await picture('overview')
    expect(await page.evaluate(texts('#overview .banner'))).toEqual([
      expect.stringMatching(
        /^Fleets without a live member: old-10, old-11, old-12, old-13, old-14 and 10 more\. Start/,
      ),
      expect.stringMatching(/^Fleets with a member whose lease renewal is late: tenants\. Check/),
      expect.stringMatching(/^Lease expired, nobody took over: nightly\. Start.*mandate forget nightly$/),
    ])
    expect(await page.evaluate(`${texts('summary strong')}.slice(-3)`)).toEqual(['old-24', 'tenants', 'devices'])
    expect(await page.evaluate(texts('.fleet[open]'))).toEqual([])
    expect(await page.evaluate("document.getElementById('rows').getBoundingClientRect().top")).toBeLessThan(500)
    await page.evaluate("document.querySelector('#fleet-findings a[href$=tenants]').click()")
    await page.until(`${texts('#fleet-table .state')}.join() === 'late,live'`)
    await picture('late')
    expect(await page.evaluate(`${texts('#fleet-table [data-label="Last heard"]')}[0]`)).toMatch(/^[6-9] min ago$/)
    const colours = "[...document.querySelectorAll('#fleet-table .state')].map((one) => getComputedStyle(one).color)"
    expect(await page.evaluate(`new Set(${colours}).size`)).toBe(2)
    const troubles = `${texts('#fleet-troubles .banner')}.join()`
    expect(await page.evaluate(troubles)).toMatch(/^Members whose lease renewal is late: b\. Check/)
    await page.evaluate("document.querySelector('#fleet-findings a[href$=old-10]').click()")
    expect(await page.until(troubles)).toBe('The fleet has no live member, so nobody serves it. Start a member.')
    await page.evaluate("document.querySelector('#fleet-links a:last-child').click()")
    expect(await page.until(troubles)).toMatch(/^Dead members: dead\. Live members take over/)
    expect(page.complaints).toEqual([])
  })
})
