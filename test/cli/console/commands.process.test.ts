/** The commands on the pages of `mandate console`, pasted from Chromium into a shell that knows nothing of the cluster. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, type DueRun } from '../../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { silentLogger } from '../../support/logger.js'
import { endRunningAfterEach, mandate, startMandate } from '../mandate.js'
import { Chromium, describeWithChromium, type Page } from './chromium.js'
import { paste } from './paste.js'

const topic = 'our-roles'
const odd = `--help it's $(echo x) <img src=x>\u200b!`
const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`

describeWithChromium('the commands of the console', () => {
  let chromium: Chromium
  beforeAll(async () => {
    chromium = await Chromium.start()
  })
  afterAll(() => chromium.close())
  endRunningAfterEach()

  async function setUp() {
    const kafka = new MemoryCluster()
    const broker = await startDevBroker({ cluster: kafka, port: 0 })
    onTestFinished(() => broker.close())
    const flags = ['--brokers', broker.bootstrap.join(), '--topic', topic]
    const url = await startMandate(['console', '--port', '0', ...flags]).line(() => true)
    return {
      flags,
      clientOf(memberId: string, leaseMs = 30_000) {
        const link = kafka.link()
        const client = new CoordinationClient({ kafka: link, topic, memberId, leaseMs, logger: silentLogger })
        onTestFinished(() => client.close({ timeoutMs: 0 }))
        return { client, link }
      },
      async open(query: Record<string, string> = {}): Promise<Page> {
        const page = await chromium.open(`${url}?${new URLSearchParams(query)}`)
        onTestFinished(() => page.close())
        return page
      },
    }
  }

  test('create the topic, and remove a dead role whose standby is unconfirmed', async () => {
    const { flags, clientOf, open } = await setUp()
    const page = await open()
    expect(await paste(page, 'mandate init')).toMatchObject({ code: 0 })
    await page.until(`${texts('#connection')}[0] === 'Live'`)
    expect(await mandate(['init', '--notes', ...flags])).toMatchObject({ code: 0 })
    const [leader, standby] = [clientOf('leader', 3_000), clientOf('standby', 3_000)]
    await leader.client.acquire(odd)
    standby.client.acquire(odd).catch(() => undefined)
    await page.until(`${texts('#rows .queue')}[0] === 'standby'`)
    for (const { link } of [standby, leader]) link.cut()
    await page.until(`${texts('#rows .state')}[0] === 'expired'`)
    expect(await page.evaluate(texts('#rows .queue'))).toEqual(['unconfirmed:\nstandby'])
    const described = async (format: string) => (await mandate(['describe', '-o', format, ...flags, '--', odd])).stdout
    expect(await described('table')).toMatch(/standbys +standby \(unconfirmed: /)
    expect(JSON.parse(await described('ndjson')).roster).toMatchObject([{ memberId: 'standby', isUnconfirmed: true }])
    expect(await paste(page, 'mandate forget')).toMatchObject({ code: 0, output: expect.stringContaining('Removed') })
    await page.until(`${texts('#rows tr')}.length === 0`)
  }, 120_000)

  test('repeat the failed run of a paused job, and resume the job', async () => {
    const { clientOf, open } = await setUp()
    const { client } = clientOf('pod')
    const dueTimes: number[] = []
    const job = async (_: unknown, { dueAt }: DueRun): Promise<void> => {
      const cause = Object.assign(new Error('private'), { code: 'ECONNREFUSED' })
      if (dueTimes.push(dueAt) === 1) throw new TypeError('private', { cause })
    }
    // The job is due once a day, so only orders make it run.
    const cron = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`
    client.schedule(odd, cron, job, { timeZone: 'UTC' }).catch(() => undefined)
    const page = await open({ role: odd })
    await page.until(`${texts('#runs-note')}[0].startsWith('Next due')`)
    await client.trigger(odd)
    await page.until(`${texts('#role-facts .state')}[0] === 'failing' && ${texts('#runs code')}.length === 1`)
    expect(await page.evaluate(texts('#runs .failure'))).toEqual(['TypeError, caused by Error (ECONNREFUSED)'])
    if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/failed-job.png`)
    await client.pause(odd)
    await page.until(`${texts('#role-facts .state')}[0] === 'failing' && ${texts('#runs code')}.length === 2`)
    if (process.env.SCREENSHOTS) await page.screenshot(`${process.env.SCREENSHOTS}/paused-job.png`)
    expect(await paste(page, 'mandate trigger')).toMatchObject({ code: 0 })
    await page.until(`${texts('#runs [data-label=Outcome]')}[0].startsWith('done, attempt 2, by hand')`)
    await page.until(`${texts('#role-facts .state')}[0] === 'paused'`)
    expect(dueTimes).toEqual([dueTimes[0], dueTimes[0]])
    expect(await paste(page, 'mandate resume')).toMatchObject({ code: 0 })
    await page.until(`${texts('#role-facts .state')}[0] === 'held' && ${texts('#runs code')}.length === 0`)
  }, 120_000)

  test('list, retry and discard a stuck message, and tell a mistyped entity', async () => {
    const { clientOf, open } = await setUp()
    const { client } = clientOf('pod')
    const receive = (): undefined => {
      throw new Error('no account')
    }
    const durable = { initial: () => ({}), partitions: 1, receive }
    const fleet = new Fleet({ client, name: 'accounts', placement: 'partition', durable })
    await fleet.join()
    await (await client.acquire('feeder')).send(fleet.message(odd, 1))
    const page = await open({ fleet: 'accounts', entity: odd })
    expect(await paste(page, 'fleet messages')).toMatchObject({
      code: 0,
      output: expect.stringContaining('no account'),
    })
    expect(await paste(page, 'fleet retry')).toMatchObject({ code: 0 })
    expect(await paste(page, 'fleet discard --brokers')).toMatchObject({ code: 0 })
    expect(await fleet.messages(odd)).toMatchObject({ total: 0 })
    expect(await paste(await open({ fleet: 'accounts', contains: 'acmee' }), 'fleet state')).toMatchObject({ code: 3 })
    expect(await page.evaluate('document.images.length')).toBe(0)
  }, 120_000)
})
