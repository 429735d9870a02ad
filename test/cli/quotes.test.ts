/** Quotes around a value belong to it in a properties file and in an env file of Docker. */
import { expect, test } from 'vitest'
import { kafkaSettingsOf } from '../../src/cli/settings/configuration.js'

function settingsOf(lines: string, environment = {}) {
  const read = (path: string): Buffer => {
    if (path !== 'client.properties') throw new Error('no such file')
    return Buffer.from(`bootstrap.servers=a:1\n${lines}`)
  }
  return kafkaSettingsOf({ config: 'client.properties' }, environment, { read, list: () => undefined })
}

test.each([
  'ssl.truststore.location=ca.pem\nssl.truststore.type="PEM"',
  "ssl.keystore.location=client.pem\nssl.keystore.type='pem' ",
  'security.protocol="SSL"',
  'ssl.ca.location="ca.pem"',
  'sasl.mechanism="PLAIN"',
  'bootstrap.servers="a:1"',
  'sasl.jaas.config="x.PlainLoginModule required username=a password=b;"',
])('the error says to remove the quotes: %j', (lines) => {
  expect(() => settingsOf(lines)).toThrow('remove the quotes')
})

test('the error says to remove the quotes of a variable', () => {
  expect(() => settingsOf('', { KAFKA_BROKERS: '"a:1"' })).toThrow(/^KAFKA_BROKERS \(remove the quotes/)
})

test('quotes stay in a password, and do no harm in a value that is overridden', () => {
  const lines = 'bootstrap.servers="a:1"\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password="b"'
  expect(settingsOf(lines, { KAFKA_BROKERS: 'b:2' })).toMatchObject({ brokers: ['b:2'], sasl: { password: '"b"' } })
})
