/** Each way to log in over TLS, with credentials that are accepted and refused. */
import { setTimeout as delay } from 'node:timers/promises'
import type { KafkaConfig, SASLOptions } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { Audit } from './audit.js'
import { rightsOf } from './documented-acls.js'
import { bearer, password, type SecuredBroker, tokenOf, wrongPassword } from './secured-broker.js'
import { lead, record } from './uses.js'

const mechanisms: readonly (readonly [name: string, accepted: SASLOptions, refused: SASLOptions])[] = [
  ...(['plain', 'scram-sha-256', 'scram-sha-512'] as const).map((mechanism) => {
    const sasl = (secret: string) => ({ mechanism, username: 'app', password: secret }) as SASLOptions
    return [mechanism, sasl(password), sasl(wrongPassword)] as const
  }),
  ['oauthbearer', bearer('app'), bearer('app', -60)],
]

export function logInCases(broker: () => SecuredBroker): void {
  describe.each(mechanisms)('%s', (_name, accepted, refused) => {
    test('lets a member lead', async () => {
      const audit = new Audit(broker())
      await audit.userWith(rightsOf('member'), 'app')
      await lead(audit.client(broker().bySasl(accepted)), audit)
    })

    test('works by settings, without a Kafka of the application', async () => {
      const audit = new Audit(broker())
      await audit.userWith(rightsOf('member'), 'app')
      const clientOf = (sasl: SASLOptions) => {
        const kafka = {
          brokers: `SASL_SSL://${broker().address}`,
          ssl: { ca: broker().ssl.ca },
          sasl: Object.freeze({ ...sasl, mechanism: sasl.mechanism.toUpperCase() }),
          connectionTimeout: 120_000,
        }
        return audit.client(undefined, { kafka })
      }
      await lead(clientOf(accepted), audit)
      expect(await audit.failure(lead(clientOf(refused), audit))).toMatchObject({ code: 'UNAUTHORIZED' })
      expect(audit.emitted.log).toContainEqual(
        expect.objectContaining({ fields: expect.objectContaining({ component: 'kafkajs' }) }),
      )
    })

    test('ends a campaign if the credentials are refused', async () => {
      const audit = new Audit(broker())
      const error = await audit.failure(lead(audit.client(broker().bySasl(refused)), audit))
      expect(error).toMatchObject({ code: 'UNAUTHORIZED', message: expect.stringContaining('refused the credentials') })
    })
  })

  test('a client certificate lets a member lead', async () => {
    const audit = new Audit(broker())
    await audit.userWith(rightsOf('member'), 'CN=app')
    await lead(audit.client(broker().byCertificate), audit)
    await lead(audit.client(undefined, { kafka: { ...broker().byCertificate, connectionTimeout: 120_000 } }), audit)
  })

  test('a term outlasts the tokens with which it began', async () => {
    const audit = new Audit(broker())
    await audit.userWith(rightsOf('member'), 'app')
    let lifetimeSeconds = 3_600
    const oauthBearerProvider = () => tokenOf('app', lifetimeSeconds)
    const client = audit.client(broker().bySasl({ mechanism: 'oauthbearer', oauthBearerProvider }))
    // On a slow machine a short token may expire on its way, which is final only at the first log-in.
    await client.prepareTopic()
    lifetimeSeconds = 2
    const leadership = await client.acquire(audit.names.role)
    lifetimeSeconds = 3_600
    await delay(2_000)
    expect(await leadership.send(record)).toHaveLength(1)
  })

  const oauthBearerProvider = () => {
    // HTTP clients put the request into their errors.
    throw Object.assign(new Error('status code 503'), { config: { data: `client_secret=${password}` } })
  }
  test.each<[string, (broker: SecuredBroker) => KafkaConfig]>([
    ['self-signed certificate', ({ byCertificate, ssl }) => ({ ...byCertificate, ssl: { ...ssl, ca: ssl.cert } })],
    ['status code 503', ({ bySasl }) => bySasl({ mechanism: 'oauthbearer', oauthBearerProvider })],
  ])('a connection that fails with "%s" is an outage, and says so', async (reason, configOf) => {
    const audit = new Audit(broker())
    let requestTimeoutMs = 100
    // The error comes at the deadline, and has the reason only if the last attempt had the time to fail.
    await eventually(async () => {
      requestTimeoutMs *= 2
      const error = await audit.failure(audit.client(configOf(broker()), { requestTimeoutMs }).roles())
      expect(error).toMatchObject({ code: 'TRANSPORT', message: expect.stringContaining(reason) })
    })
  })
}
