/** Each way to log in over TLS, with credentials that are accepted and refused. */
import { setTimeout as delay } from 'node:timers/promises'
import type { KafkaConfig, SASLOptions } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { rightsOf } from './documented-acls.js'
import { bearer, password, type SecuredBroker, tokenOf, wrongPassword } from './secured-broker.js'
import { Stage } from './stage.js'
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
      const stage = new Stage(broker())
      await stage.userWith(rightsOf('member'), 'app')
      await lead(stage.client(broker().bySasl(accepted)), stage)
    })

    test('works by settings, without a Kafka of the application', async () => {
      const stage = new Stage(broker())
      await stage.userWith(rightsOf('member'), 'app')
      const clientOf = (sasl: SASLOptions) => {
        const kafka = {
          brokers: `SASL_SSL://${broker().address}`,
          ssl: { ca: broker().ssl.ca },
          sasl: Object.freeze({ ...sasl, mechanism: sasl.mechanism.toUpperCase() }),
          connectionTimeout: 120_000,
        }
        return stage.client(undefined, { kafka })
      }
      await lead(clientOf(accepted), stage)
      expect(await stage.failure(lead(clientOf(refused), stage))).toMatchObject({ code: 'UNAUTHORIZED' })
      expect(stage.emitted.log).toContainEqual(
        expect.objectContaining({ fields: expect.objectContaining({ component: 'kafkajs' }) }),
      )
    })

    test('ends a campaign if the credentials are refused', async () => {
      const stage = new Stage(broker())
      const error = await stage.failure(lead(stage.client(broker().bySasl(refused)), stage))
      expect(error).toMatchObject({ code: 'UNAUTHORIZED', message: expect.stringContaining('refused the credentials') })
    })
  })

  test('a client certificate lets a member lead', async () => {
    const stage = new Stage(broker())
    await stage.userWith(rightsOf('member'), 'CN=app')
    await lead(stage.client(broker().byCertificate), stage)
    await lead(stage.client(undefined, { kafka: { ...broker().byCertificate, connectionTimeout: 120_000 } }), stage)
  })

  test('a term outlasts the tokens with which it began', async () => {
    const stage = new Stage(broker())
    await stage.userWith(rightsOf('member'), 'app')
    let lifetimeSeconds = 3_600
    const oauthBearerProvider = () => tokenOf('app', lifetimeSeconds)
    const client = stage.client(broker().bySasl({ mechanism: 'oauthbearer', oauthBearerProvider }))
    // On a slow machine a short token may expire on its way, which is final only at the first log-in.
    await client.prepareTopic()
    lifetimeSeconds = 2
    const leadership = await client.acquire(stage.names.role)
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
    const stage = new Stage(broker())
    let requestTimeoutMs = 100
    // The error comes at the deadline, and has the reason only if the last attempt had the time to fail.
    await eventually(async () => {
      requestTimeoutMs *= 2
      const error = await stage.failure(stage.client(configOf(broker()), { requestTimeoutMs }).roles())
      expect(error).toMatchObject({ code: 'TRANSPORT', message: expect.stringContaining(reason) })
    })
  })
}
