/** The search for secrets finds them, and finds none in the errors about credentials that stand in a wrong place. */
import { describe, expect, test } from 'vitest'
import { kafkaSettingsOf } from '../../../src/cli/settings/configuration.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { SchemaRegistry } from '../../../src/schema-registry/index.js'
import { ManualClock, MemoryCluster } from '../../../src/testing/index.js'
import { placesOf } from './search.js'

describe('the search', () => {
  const secret = 'correct "horse" battery'
  const bytes = (before: string): Buffer => Buffer.from(`${before}${secret}!`)
  test.each<[string, unknown]>([
    ['a cause of a cause', new Error('a', { cause: new AggregateError([new Error('b', { cause: { secret } })]) })],
    ['a hidden field', Object.defineProperty({}, Symbol('hidden'), { value: secret })],
    ['the name of a field', { [secret]: 1 }],
    ['collections', new Map([[1, new Set([secret])]])],
    ['bytes', bytes('\0user\0')],
    ['bytes in JSON', JSON.stringify(bytes('a'))],
    ['JSON', JSON.stringify({ secret })],
    ['a URL', encodeURI(secret)],
    ['hex', bytes('a').toString('hex')],
    ...['', 'a', 'ab'].map((user): [string, unknown] => [`Base64 behind '${user}'`, bytes(user).toString('base64')]),
  ])('finds a secret in %s', (_place, value) => {
    expect(placesOf([secret], value)).toHaveLength(1)
    expect(placesOf(['another password'], value)).toEqual([])
  })
})

const secret = 'hunter2hunter2'
const fleetAt = (address: string) => async () => {
  const runtime = new ManualClock()
  await using client = new CoordinationClient({ kafka: new MemoryCluster({ runtime }), runtime })
  return new Fleet({ client, name: 'tenants', address })
}
const variables = (environment: Record<string, string>) => async () => kafkaSettingsOf({}, environment)
const file = (text: string) => async () =>
  kafkaSettingsOf({ config: 'file' }, {}, { read: () => Buffer.from(text), list: () => undefined })

test.each<[string, () => Promise<unknown>]>([
  ['`kafka`', async () => new CoordinationClient({ kafka: `kafka://me:${secret}@a:1` as never })],
  ['kafka.brokers', async () => new CoordinationClient({ kafka: { sasl: { password: secret } } as never })],
  ['agent', async () => new SchemaRegistry({ url: 'http://a', agent: `http://me:${secret}@proxy` as never })],
  ['wildcard', fleetAt(`http://me:${secret}@0.0.0.0`)],
  ['address', fleetAt(`me:${secret}@pod:3000`)],
  ['KAFKA_BROKERS', variables({ KAFKA_BROKERS: `me:${secret},more@a:1` })],
  ['KAFKA_BROKERS', variables({ KAFKA_BROKERS: `a:1 KAFKA_SASL_PASSWORD=${secret}` })],
  ['bootstrap.servers', file(`bootstrap.servers=a:1 sasl.username=me sasl.password=${secret}`)],
  ['sasl.mechanism', file(`bootstrap.servers=a:1\nsasl.mechanism=PLAIN\\nsasl.password=${secret}`)],
  ['ssl.keystore.type', file(`ssl.keystore.location=a\nssl.keystore.type=PEM ssl.key.password=${secret}`)],
])('the error about a misplaced password names %s, and not the password (%#)', async (named, call) => {
  const error = await call().catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ message: expect.stringContaining(named) })
  expect(placesOf([secret], error)).toEqual([])
})
