/** Three dead addresses at the head of the broker list, before a real broker with and without TLS and SASL. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer as createWebServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CoordinationClient, type KafkaOptions } from '../../../src/index.js'
import { mandate } from '../../cli/mandate.js'
import { tell } from '../../support/form.js'
import { describeWithBrokers, freshName } from '../../support/kafka-suites.js'
import { silentLogger } from '../../support/logger.js'
import { listening, unreachableAddress, wrongAddresses } from '../../support/wrong-addresses.js'
import { password, type SecuredBroker, startSecuredBroker } from '../../system/security/secured-broker.js'

const kinds = {
  ...wrongAddresses,
  unreachable: unreachableAddress,
  'a web server': () => listening(createWebServer()),
}

describeWithBrokers('dead addresses in the list', () => {
  let broker: SecuredBroker
  let properties: string
  beforeAll(async () => {
    broker = await startSecuredBroker({ nodes: 1, transactionVersion: 2 }, { 'super.users': 'User:ANONYMOUS;User:app' })
    await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap }, logger: silentLogger })
    await client.acquire('creates-the-topics')
    const folder = mkdtempSync(join(tmpdir(), 'mandate-dead-'))
    properties = join(folder, 'client.properties')
    writeFileSync(join(folder, 'ca.pem'), broker.ssl.ca)
    const lines = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      'sasl.username=app',
      `sasl.password=${password}`,
    ]
    writeFileSync(properties, [...lines, `ssl.ca.location=${join(folder, 'ca.pem')}`].join('\n'))
  })
  afterAll(() => broker.stop())

  describe.each([false, true])('with TLS and SASL: %s', (isSecured) => {
    test.each(Object.entries(kinds))('cost no call, if they are %s', async (kind, make) => {
      const brokers = [await make(), await make(), await make(), isSecured ? broker.address : `${broker.bootstrap[0]}`]
      const secured = { ssl: { ca: broker.ssl.ca }, sasl: { mechanism: 'plain', username: 'app', password } } as const
      const kafka: KafkaOptions = { brokers, ...(isSecured && secured) }
      await using observer = new CoordinationClient({ kafka, logger: silentLogger })
      await using candidate = new CoordinationClient({ kafka, logger: silentLogger })
      const startedAt = performance.now()
      const [status, won] = await Promise.all([
        observer.describe('creates-the-topics'),
        candidate.tryAcquire(freshName('role')),
      ])
      tell(`${kind}, secured ${isSecured}: ${Math.round(performance.now() - startedAt)} ms`)
      expect([status.role, won?.signal.aborted]).toEqual(['creates-the-topics', false])
      const flags = ['-b', brokers.join(), ...(isSecured ? ['--config', properties] : [])]
      const commands = [
        ['roles', ...flags],
        ['run', freshName('run'), ...flags, '--', 'true'],
      ]
      expect(await Promise.all(commands.map((words) => mandate(words)))).toMatchObject([{ code: 0 }, { code: 0 }])
    })
  })
})
