/** The command `mandate console` on a dev broker, in Chromium: failing jobs, `forget`, an outage, and a new cluster. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { freePort } from '../../support/free-ports.js'
import { silentLogger } from '../../support/logger.js'
import { endRunningAfterEach, mandate, startMandate } from '../mandate.js'
import { Chromium, describeWithChromium, type Page } from './chromium.js'
import { paste } from './paste.js'

const text = (selector: string): string => `(document.querySelector('${selector}')?.textContent ?? '')`
const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`
const roles = `${texts('#rows a')}.join()`
const connectionIs = (words: string): string => `${text('#connection')} === '${words}'`
const everySecond = '* * * * * *'

describeWithChromium('mandate console', () => {
  let chromium: Chromium
  beforeAll(async () => {
    chromium = await Chromium.start()
  })
  afterAll(() => chromium.close())
  endRunningAfterEach()

  async function setUp() {
    const port = await freePort()
    let cluster = new MemoryCluster()
    let broker = await startDevBroker({ cluster, port })
    onTestFinished(() => broker.close())
    const [address = ''] = broker.bootstrap
    const environment = { KAFKA_BROKERS: address }
    return {
      environment,
      cluster: () => cluster,
      stopBroker: () => broker.close(),
      async startBroker(next = cluster): Promise<void> {
        cluster = next
        broker = await startDevBroker({ cluster, port })
      },
      clientOf(memberId: string, leaseMs = 30_000): CoordinationClient {
        const client = new CoordinationClient({ kafka: cluster, memberId, leaseMs, logger: silentLogger })
        onTestFinished(() => client.close({ timeoutMs: 0 }))
        return client
      },
      startConsole: () => startMandate(['console', '--port', '0'], { environment }).line(() => true),
    }
  }

  /** Runs the command of the page's banner, which must exit with 0. */
  async function runBanner(page: Page): Promise<string> {
    const { code, output } = await paste(page, 'mandate forget')
    expect(code, output).toBe(0)
    return output
  }

  async function open(url: string): Promise<Page> {
    const page = await chromium.open(url)
    onTestFinished(() => page.close())
    return page
  }

  test('has a banner for a job that fails on two replicas, and its runs first, until a run succeeds', async () => {
    const { clientOf, startConsole } = await setUp()
    let fails = true
    const job = async (): Promise<void> => {
      if (fails) throw new Error('no database')
    }
    // Enough terms for the warning that the leader changes often.
    const first = clientOf('a')
    for (let count = 0; count < 12; count++) await (await first.acquire('bill')).resign()
    for (const client of [first, clientOf('b')])
      client.schedule('bill', everySecond, job, { onError: 'retry' }).catch(() => undefined)
    const page = await open(await startConsole())
    await page.until(`Number(${text('#rows .recent')}) > 10 && ${text('#findings')}.startsWith('Job fails: bill.')`)
    expect(await page.evaluate(text('#findings'))).not.toContain('normal')
    await page.until(`${text('#rows .state')} === 'failing'`)
    await page.evaluate("document.querySelector('#rows a').click()")
    await page.until(`${text('#runs-rows')}.includes('failed') && ${texts('#role-terms tr')}.length > 10`)
    const top = (id: string): string => `document.getElementById('${id}').getBoundingClientRect().top`
    expect(await page.evaluate(`${top('runs-rows')} < Math.min(innerHeight, ${top('role-terms')})`)).toBe(true)
    fails = false
    await page.until(`${text('#role-facts .state')} === 'held' && !${text('#findings')}.includes('Job')`)
    expect(page.complaints).toEqual([])
  })

  test('has a banner for a run that hangs, and none when the last process has stopped cleanly', async () => {
    const { clientOf, startConsole } = await setUp()
    const client = clientOf('a')
    let end = (): void => undefined
    const hanging = new Promise<void>((resolve) => {
      end = resolve
    })
    client.schedule('bill', everySecond, () => hanging).catch(() => undefined)
    const url = await startConsole()
    const [page, rolePage] = [await open(url), await open(`${url}?role=bill`)]
    await page.until(
      `${text('#rows .state')} === 'overdue' && ${text('#findings')}.startsWith('Run is overdue: bill.')`,
    )
    await rolePage.until(`${text('#runs [data-label=Outcome]')} === 'running and overdue'`)
    expect(await rolePage.evaluate(text('#runs-note'))).toMatch(/^The current run has held up later runs since /)
    end()
    await page.until(`${text('#rows .state')} === 'held'`)
    await client.close()
    await page.until(`${text('#rows .state')} === 'vacant' && ${text('#findings')} === ''`)
    await rolePage.until(`${text('#runs-note')}.includes('cannot tell whether the job has lost its last process')`)
    const restarted = await open(await startConsole())
    await restarted.until(connectionIs('Live'))
    expect(await restarted.evaluate('document.body.innerText')).toContain('has stopped cleanly raises no banner')
    expect(await restarted.evaluate(text('#findings'))).toBe('')
  }, 120_000)

  test("finds a failed job that nobody leads between its runs, and drops it after the banner's command", async () => {
    const { clientOf, startConsole } = await setUp()
    const client = clientOf('a')
    const leadership = await client.acquire('report')
    const failing = client.runOncePer(leadership, 3_600_000, () => Promise.reject(new Error('no disk')))
    await expect(failing).rejects.toThrow('no disk')
    await leadership.resign()
    const page = await open(await startConsole())
    await page.until(`${roles} === 'report' && ${text('#findings')}.startsWith('Job did not succeed')`)
    const rolePage = await open(`${await page.evaluate('location.href')}?role=report`)
    await rolePage.until(`${text('#runs .failure')} === 'Error'`)
    expect(await rolePage.evaluate(text('#runs-hint'))).toContain('With storeErrorText')
    expect(await rolePage.evaluate(texts('#runs code')), 'only a schedule takes orders').toEqual([])
    expect(await runBanner(page)).toContain('Removed the note (checkpoint) and run history')
    await page.until(`${roles} === '' && ${text('#findings')} === ''`)
  })

  test("drops a dead role beside a fleet after the banner's command, and says of no term that it was taken over", async () => {
    const { environment, clientOf, startConsole } = await setUp()
    const role = 'accounts/cleanup'
    expect(await mandate(['init', '--durable', 'accounts', '--notes'], { environment })).toMatchObject({ code: 0 })
    const command = ['--', 'sh', '-c', 'echo started; exec sleep 600']
    const leader = startMandate(['run', role, '--member-id', 'dead', '--lease-ms', '6000', ...command], { environment })
    await leader.line((line) => line === 'started')
    const url = await startConsole()
    const [page, rolePage] = [await open(url), await open(`${url}?role=${role}`)]
    await page.until(`${roles} === '${role}'`)
    leader.process.kill('SIGKILL')
    expect(await runBanner(page)).toMatch(/^mandate: Removed the lease and the queue of "accounts\/cleanup".*\n$/)
    await page.until(`${roles} === '' && ${text('#findings')} === ''`)
    await rolePage.until("!document.getElementById('role-missing').hidden")
    expect((await fetch(`${url}api/roles?role=${role}`)).status, 'a request does not bring it back').toBe(404)
    const { stdout } = await mandate(['history', role, '-o', 'table'], { environment })
    expect(stdout).toMatch(/ dead .* fell silent, then removed by forget\n/)

    await clientOf('next').acquire(role)
    await rolePage.until(`${texts('#role-terms th')}.join() === 'next,dead'`)
    await rolePage.until(`${text('#role-terms tr:last-child td:last-child')} === 'fell silent, then removed by forget'`)
  })

  test('keeps the terms and runs that it knows in an outage, and lets no term grow', async () => {
    const { clientOf, startConsole, stopBroker, startBroker } = await setUp()
    const earlier = clientOf('earlier')
    await (await earlier.acquire('bill')).resign()
    const url = await startConsole()
    const page = await open(`${url}?role=bill`)
    await page.until(`${text('#role-facts .state')} === 'vacant'`)
    clientOf('a', 6_000)
      .schedule('bill', everySecond, async () => undefined)
      .catch(() => undefined)
    await page.until(`${texts('#runs-rows tr')}.length >= 5 && ${texts('#role-terms th')}.join() === 'a,earlier'`)
    await stopBroker()
    await page.until(`${text('#role-facts .state')} === 'unknown' && ${connectionIs('Kafka unreachable')}`)
    const since = /^Stale since (.*?): the cluster/.exec(String(await page.evaluate(text('#outage'))))?.[1]
    const [state, , , began] = (await page.evaluate(texts('#role-facts dd'))) as string[]
    expect(began).not.toBe(since)
    expect(state).toBe(`unknown the cluster has not said who holds it, since ${since}`)
    const length = text('#role-terms [data-label="Duration"]')
    const before = await page.until(`${length}.startsWith('over ') && ${length}`)
    for (const one of [page, await open(`${url}?role=bill`)]) {
      await one.until(`${text('#runs-note')}.startsWith('The runs are as they were last read')`)
      expect(await one.evaluate(`${texts('#runs-rows tr')}.length`)).toBeGreaterThanOrEqual(3)
      await one.until(`${texts('#role-terms th')}.join() === 'a,earlier' && ${length}.startsWith('over ')`)
      expect(await one.evaluate(length)).toBe(before)
    }
    await startBroker()
    await page.until(`${connectionIs('Live')} && ${text('#runs-note')}.startsWith('Next due')`)
    await page.until(`!${length}.startsWith('over ')`)
  }, 180_000)

  test('waits for the topic, and starts over after a restart of the dev broker or a new topic', async () => {
    const { cluster, clientOf, startConsole, stopBroker, startBroker } = await setUp()
    const page = await open(await startConsole())
    const shows = (names: string) => page.until(`${connectionIs('Live')} && ${roles} === '${names}'`)
    await page.until(connectionIs('Waiting for the topic'))
    const first = clientOf('a')
    const { topic } = await first.prepareTopic()
    await shows('')
    await first.acquire('one')
    await shows('one')

    await stopBroker()
    await startBroker(new MemoryCluster())
    await page.until(`${connectionIs('Waiting for the topic')} && ${roles} === ''`)
    await clientOf('b').acquire('two')
    await shows('two')

    // The topic is there before the console asks again, with the id that it had on the old dev broker.
    await stopBroker()
    const third = new MemoryCluster()
    await startBroker(third)
    await clientOf('c').acquire('three')
    await shows('three')

    cluster().deleteTopic(topic)
    await clientOf('d').acquire('four')
    await shows('four')
  }, 180_000)
})
