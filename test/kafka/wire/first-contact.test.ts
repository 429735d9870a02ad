/** When a failed connection gets a hint at a setting. `test/system/security` has the hints themselves, on a real broker. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { systemRuntime } from '../../../src/base/runtime.js'
import { thrownText } from '../../../src/base/thrown.js'
import { withCommandLineNames, withModuleNames } from '../../../src/cli/settings/setting-names.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { endTxnResponse, respondWithVersions, startScriptedBroker } from './scripted-broker.js'

const endTxn = { api: 'EndTxn', transactionalId: 'role', producerId: 1n, producerEpoch: 0, committed: true } as const

test.each([
  ['ApiVersions', 'uses TLS, set kafka.ssl'],
  ['EndTxn', 'requires SASL, set kafka.sasl'],
])(
  'a connection closed at %s hints at a possibly wrong setting, unless a request has already succeeded',
  async (api, hint) => {
    let isRestarting = true
    const broker = await startScriptedBroker((request) => {
      if (isRestarting && request.api === api) request.socket.end()
      else if (!respondWithVersions(request)) request.respond(endTxnResponse(0))
    })
    onTestFinished(() => broker.stop())
    const connection = openKafkaConnection({
      kafka: { brokers: `127.0.0.1:${broker.port}`, connectionTimeout: 60_000 },
      runtime: systemRuntime,
    })
    onTestFinished(() => connection.close())
    const send = (channel: 'work' | 'read') =>
      connection.request('seed', channel, endTxn, { expiresAt: systemRuntime.monotonicNow() + 60_000 })

    await expect(send('work')).rejects.toThrow(`may be restarting, but if this listener ${hint}`)
    isRestarting = false
    await send('work')
    isRestarting = true
    await expect(send('read')).rejects.toThrow(/the broker closed the connection$/)
  },
)

test("a TLS alert is shown without OpenSSL's prefix, and the passphrase is hidden from then on", async () => {
  const certificate = selfSignedCertificate('broker')
  const server = createServer({ ...certificate, requestCert: true })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const brokers = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const ssl = { ca: certificate.cert, passphrase: 'open sesame' }
  const connection = openKafkaConnection({ kafka: { brokers, ssl, connectionTimeout: 60_000 }, runtime: systemRuntime })
  onTestFinished(() => connection.close())

  const sent = connection.request('seed', 'work', endTxn, { expiresAt: systemRuntime.monotonicNow() + 60_000 })
  await expect(sent).rejects.toThrow(
    /\d: TLS error: \w+ alert certificate required; if this listener requires a client certificate, set kafka.ssl.cert/,
  )
  expect(thrownText(new Error('tried open sesame'))).toBe('tried ***')
})

test.each(['', '.', '. Still trying', '; trying again'])('the command line renames an option before %j', (rest) => {
  expect(withCommandLineNames(`set kafka.sasl${rest}`)).toBe(
    `set KAFKA_SASL_MECHANISM, KAFKA_SASL_USERNAME and KAFKA_SASL_PASSWORD (sasl.*)${rest}`,
  )
  expect(withCommandLineNames(`set kafka.ssl.ca${rest}`)).toBe(`set KAFKA_SSL_CA (ssl.ca.location)${rest}`)
  expect(withModuleNames(`set kafka.ssl${rest}`, 'msk.mjs')).toBe(`set ssl in msk.mjs${rest}`)
})

test('command-line error messages do not rewrite host or topic names that look like options', () => {
  const message = "Kafka at kafka.brokers:9092, kafka.ssl.ca:9092 has no topic 'kafka.brokers'"
  expect(withCommandLineNames(message)).toBe(message)
})
