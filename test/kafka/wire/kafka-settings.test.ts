/** `kafka: { brokers, ssl, sasl }`. `test/system/security` has it with TLS and SASL on a real broker. */
import { EventEmitter } from 'node:events'
import { inspect } from 'node:util'
import fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { kafkajsConfigOf } from '../../../src/kafka/wire/kafka-settings.js'
import { startDevBroker } from '../../../src/testing/index.js'

const secret = 'secret-4f1c'
const sasl = { mechanism: 'plain', username: 'app', password: secret }
const brokers = 'a:1'
const form = 'new CoordinationClient({ kafka: { brokers, ssl, sasl } })'
const everything = (value: unknown): string => inspect(value, { depth: null, showHidden: true, getters: true })

function refusalOf(kafka: unknown): unknown {
  try {
    return new CoordinationClient({ kafka })
  } catch (error) {
    return error
  }
}

test('broker lists in the usual formats parse to the same hosts and ports as with URL', () => {
  const address = fc.record({ host: fc.domain(), port: fc.option(fc.integer({ min: 1, max: 65_535 })) })
  const prefix = fc.constantFrom('', 'SSL://', 'SASL_SSL://', 'sasl_ssl://', 'PLAINTEXT://', 'SASL_PLAINTEXT://')
  const separator = fc.constantFrom(undefined, ',', ', ', '\n')
  const property = fc.property(fc.array(address, { minLength: 1 }), prefix, separator, (addresses, start, between) => {
    const bare = addresses.map(({ host, port }) => (port === null ? host : `${host}:${port}`))
    const list = bare.map((one) => start + one)
    const given = { brokers: between === undefined ? list : list.join(between), ...(/sasl/i.test(start) && { sasl }) }
    expect(kafkajsConfigOf(given)).toMatchObject({
      brokers: bare.map((one) => new URL(`kafka://${one}`)).map(({ hostname, port }) => `${hostname}:${port || 9092}`),
      ssl: /ssl/i.test(start),
    })
  })
  fc.assert(property, { seed: 1 })
})

test.each<[string | string[], string[]]>([
  ['a:1 # was b:1', ['a:1']],
  ['a:1,#b:1', ['a:1']],
  ['a:1 # BROKERS=b:1, ask ops@example.com\nc:1', ['a:1', 'c:1']],
  ['# the old one: b:1\r\na:1', ['a:1']],
  [
    ['a:1 # was b:1', '#d:1', 'c:1'],
    ['a:1', 'c:1'],
  ],
])('the remarks of %j are ignored', (list, wanted) => {
  expect(kafkajsConfigOf({ brokers: list }).brokers).toEqual(wanted)
})

test.each<[object, string]>([
  [{ brokers: '# a:1' }, 'kafka.brokers is empty'],
  [{ brokers: 'a#was b:1' }, 'names "a#was"'],
  [{ brokers: 'a:1 ; was b:1' }, 'names ";"'],
  [{ brokers: 'a:1 -- was b:1' }, 'names "--"'],
  [{ brokers: `app:${secret} #1@a:1` }, 'names "..."'],
  [{}, `kafka.brokers is undefined, wanted 'host:port', as in ${form}`],
  [{ brokers: [] }, 'kafka.brokers is empty'],
  [{ brokers: ['a:1', undefined] }, 'kafka.brokers[1] is undefined'],
  [{ brokers: [{ host: 'a', port: 1 }] }, 'kafka.brokers[0] is an object'],
  [{ brokers: 'a:99999' }, 'names "a:99999", wanted host:port'],
  [{ brokers: 'https://a:443' }, 'names "https://a:443"'],
  [{ brokers: `SASL_SSL://app:${secret}@a:1` }, 'names "...@a:1"'],
  [{ brokers: `Endpoint=sb://a/;SharedAccessKey=${secret}` }, 'names "Endpoint=..."'],
  [{ brokers: 'SSL://a:1,b:1' }, 'different protocols'],
  [{ brokers: 'SASL_SSL://a:1' }, 'requires kafka.sasl'],
  [{ brokers: 'SASL_SSL://a:1', ssl: false, sasl }, 'requires kafka.ssl'],
  [{ brokers: 'PLAINTEXT://a:1', sasl }, 'contradicts kafka.sasl'],
  [{ 'bootstrap.servers': brokers }, 'Unknown option kafka.bootstrap.servers. Allowed: brokers, ssl, sasl'],
  [{ bootstrapBrokers: [brokers] }, "write brokers: ['host:9092']"],
  [{ kafkaJS: { brokers, sasl } }, 'move its fields up into kafka'],
  [{ brokers, 'sasl.password': secret }, 'write sasl: { mechanism, username, password }'],
  [{ brokers, tls: {} }, 'write ssl: true'],
  [{ brokers, 'security.protocol': 'plaintext' }, 'neither for PLAINTEXT'],
  [{ brokers, retry: {} }, 'remove it, or pass a kafkajs Kafka'],
  [{ brokers, ssl: 'true' }, 'kafka.ssl is "true", but must be true, false'],
  [{ brokers, ssl: secret }, 'kafka.ssl is of type string'],
  [{ brokers, ssl: { ca: ['ca.pem'] } }, 'kafka.ssl.ca is not PEM text'],
  [{ brokers, ssl: { 'ca.location': 'ca.pem' } }, "has 'ca.location'"],
  [{ brokers, ssl: { key: `-----BEGIN ${secret}`, passphrase: [secret] } }, 'cannot be used'],
  [{ brokers, sasl: `password="${secret}"` }, 'kafka.sasl is of type string'],
  [{ brokers, sasl: { ...sasl, mechanism: 'GSSAPI' } }, 'mechanism is "GSSAPI", wanted plain, scram-sha-256'],
  [{ brokers, sasl: { ...sasl, username: undefined } }, 'kafka.sasl.username is undefined'],
  [{ brokers, sasl: { ...sasl, password: '' } }, 'kafka.sasl.password is ""'],
  [
    { brokers, sasl: { mechanism: 'OAUTHBEARER', token: secret } },
    'oauthBearerProvider is undefined, but must be async',
  ],
  [{ brokers, connectionTimeout: '5s' }, 'kafka.connectionTimeout is "5s"'],
])('%j is refused with "%s"', (kafka, message) => {
  const refusal = refusalOf(kafka)
  expect(refusal).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(message) })
  expect(everything(refusal)).not.toContain(secret)
})

// The shapes of @confluentinc/kafka-javascript 1.11 and @platformatic/kafka 1.35.
class Kafka {
  producer(): void {}
}
class Producer extends EventEmitter {
  readonly options = { sasl }
}

test.each([
  [new Kafka(), 'UNSUPPORTED'],
  [new Producer(), 'CONFIG'],
])('another library’s client is refused with an error that shows the expected settings', (kafka, code) => {
  const refusal = refusalOf(kafka)
  expect(refusal).toMatchObject({ code, message: expect.stringContaining(form) })
  expect(everything(refusal)).not.toContain(secret)
})

test('a password that is changed in the given object is used at the next log-in', () => {
  const given = { ...sasl }
  const config = kafkajsConfigOf({ brokers, sasl: given })
  given.password = 'next'
  expect(config.sasl).toHaveProperty('password', 'next')
})

test('kafkajs logs to the logger and not to the console, and nothing shows the password', async () => {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const printed = (['log', 'info', 'warn', 'error'] as const).map((level) => vi.spyOn(console, level))
  onTestFinished(() => void vi.restoreAllMocks())
  const log = vi.fn()
  const logger = { debug: log, info: log, warn: log, error: log }
  await using plain = new CoordinationClient({ kafka: { brokers: broker.bootstrap }, logger })
  expect((await plain.acquire('orders')).role).toBe('orders')
  expect(log).toHaveBeenCalledWith(expect.objectContaining({ component: 'kafkajs' }), expect.any(String))
  // The dev broker has no SASL.
  await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap, sasl }, logger })
  const failure = await client.describe('orders', { timeoutMs: 500 }).catch((error: unknown) => error)
  expect(failure).toBeInstanceOf(Error)
  expect(everything([failure, client, client.health(), log.mock.calls])).not.toContain(secret)
  for (const spy of printed) expect(spy).not.toHaveBeenCalled()
})
