/** `mandate console` in Chromium, on three brokers with TLS and SASL, and with just the ACLs that the manual gives it. */

import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { Chromium, describeWithChromium, type Page } from '../../cli/console/chromium.js'
import { endRunningAfterEach, startMandate } from '../../cli/mandate.js'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { patientFlags } from '../../support/patient-flags.js'
import { grantOf, rightsOf } from './documented-acls.js'
import { password, startSecuredBroker } from './secured-broker.js'

describeUnless(findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined, 'the console', () =>
  describeWithBrokers('on secured brokers', () => describeWithChromium('in a browser', suite)),
)

const texts = (selector: string): string =>
  `[...document.querySelectorAll('${selector}')].map((one) => one.textContent).join()`

/** Resolves when the elements' texts, joined by commas, match. */
async function shows(page: Page, selector: string, pattern: RegExp): Promise<void> {
  await eventually(async () => expect(await page.evaluate(texts(selector)), selector).toMatch(pattern))
}

function suite(): void {
  endRunningAfterEach()

  test('shows a role, a standby, a job and a fleet, each as soon as it has the permissions', async () => {
    const broker = await startSecuredBroker({ nodes: 3, transactionVersion: 2 })
    onTestFinished(() => broker.stop())
    const stop = new AbortController()
    const { signal } = stop
    function clientOf(memberId: string): CoordinationClient {
      const kafka = kafkaAt(broker.bootstrap)
      const client = new CoordinationClient({ kafka, memberId, requestTimeoutMs: 30_000, logger: silentLogger })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      return client
    }
    async function allow(who: string): Promise<void> {
      const names = { fleet: 'accounts', group: '', input: '', output: '' }
      for (const role of ['orders', 'report'])
        await broker.allow(
          'app',
          rightsOf(who).map((right) => grantOf(right, { ...names, role })),
        )
    }
    await allow('observer')
    const [w1, w2] = [clientOf('w1'), clientOf('w2')]
    const leadership = await w1.acquire('orders')
    const standby = w2.acquire('orders')
    const job = w1.schedule('report', '*/5 * * * * *', async () => undefined, { signal })
    const receive = (): undefined => {
      throw new Error('No such account')
    }
    const durable = { initial: () => ({}), partitions: 2, receive }
    const fleetOf = (client: CoordinationClient) =>
      new Fleet({ client, name: 'accounts', placement: 'partition', durable })
    const [first, second] = [fleetOf(w1), fleetOf(w2)]
    for (const member of [first, second]) await member.join()
    await leadership.send(first.message('acme', 'hello'))

    const environment = {
      KAFKA_BROKERS: broker.address,
      KAFKA_SSL_CA: broker.ssl.ca,
      KAFKA_SASL_MECHANISM: 'SCRAM-SHA-512',
      KAFKA_SASL_USERNAME: 'app',
      KAFKA_SASL_PASSWORD: password,
    }
    const running = startMandate(['console', '--port', '0', ...patientFlags], { environment })
    const url = await running.line((line) => line.startsWith('http'))
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const [list, page] = [await chromium.open(url), await chromium.open(`${url}?role=report`)]
    const picture = async (name: string, shown: Page): Promise<void> => {
      if (process.env.SCREENSHOTS) await shown.screenshot(`${process.env.SCREENSHOTS}/${name}.png`)
    }
    const orders = '[data-role=orders] :is(.state, .holder, .queue)'
    await shows(list, orders, /^held,w1,w2$/)
    await shows(page, '#role-terms', /w1/)
    await picture('observer', list)

    await allow('job observer')
    await shows(page, '#runs-rows', /done/)
    await picture('job', page)

    await allow('fleet observer')
    await shows(list, '.fleet summary', /^accounts Members: 2 live\. Partitions: 2\./)
    await shows(list, '#rows a', /^orders,report$/)
    await picture('overview', list)
    const fleet = await chromium.open(`${url}?fleet=accounts`)
    await shows(fleet, '#fleet-troubles .banner', /^The message \w+ to acme has failed .*: Error/)
    await picture('fleet', fleet)

    await allow('state reader')
    await shows(fleet, '#fleet-troubles .banner', /: No such account/)
    const entity = await chromium.open(`${url}?fleet=accounts&entity=acme`)
    await shows(entity, '#fleet-troubles .banner', /Messages and timers behind it: 0/)
    await shows(entity, '#fleet-table tbody th', /^w\d/)
    await entity.close()

    await leadership.resign()
    await standby
    await shows(list, orders, /^held,w2,none$/)

    for (const node of broker.nodes) await node.pause()
    await shows(list, '.fleet summary', /2 unknown/)
    await shows(fleet, '#fleet-summary', /2 unknown/)
    await picture('outage', list)
    await picture('outage-fleet', fleet)
    for (const node of broker.nodes) await node.resume()
    await shows(list, '.fleet summary', /2 live/)
    await shows(fleet, '#fleet-summary', /2 live/)

    for (const member of [first, second]) await member.leave()
    await shows(list, '#fleet-findings', /^Fleets with stored state and no member: accounts/)
    await picture('end', list)
    stop.abort()
    await job
    expect(list.complaints).toEqual([])
    running.process.kill()
    const { stderr } = await running.finished
    expect(stderr).not.toContain(password)
  })
}
