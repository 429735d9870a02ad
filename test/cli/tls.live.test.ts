/**
 * The command line on a broker that needs TLS, a client certificate and a log-in: every way to configure that, and the messages if something is wrong.
 */

import { createPrivateKey } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type KafkaCluster, startCluster } from '../../tools/brokers/cluster.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { isKafkaBefore } from '../../tools/brokers/versions.js'
import { type Certificate, selfSignedCertificate } from '../support/certificate.js'
import { describeUnless } from '../support/describe-unless.js'
import { describeWithBrokers } from '../support/kafka-suites.js'
import { patientFlags } from '../support/patient-flags.js'
import { mandate } from './mandate.js'

const missing = findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined
describeUnless(missing, 'with certificates', () => describeWithBrokers('the command line over TLS', suite))

/** On a busy machine, the first log-ins to a new broker take longer than the default of 5 s. */
const setupTimeout = 'socket.connection.setup.timeout.ms=120000'
const noComplaint = expect.stringMatching(/^(mandate: .* did not respond within 5 s\. Still trying\n)?$/)

function suite(): void {
  let folder = ''
  let broker: Certificate
  let operator: Certificate
  let own: KafkaCluster
  let tlsPort = 0

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'mandate-tls-'))
    broker = selfSignedCertificate('broker')
    operator = selfSignedCertificate('operator')
    own = await startCluster({
      nodes: 1,
      transactionVersion: 2,
      saslUsers: { operator: 'hunter2' },
      tlsKeystore: fileOf('keystore.pem', broker.key, broker.cert),
      overrides: {
        'listener.name.sasl.ssl.client.auth': 'required',
        'listener.name.sasl.ssl.truststore.type': 'PEM',
        'listener.name.sasl.ssl.truststore.location': fileOf('operator.cert', operator.cert),
      },
    })
    tlsPort = own.nodes[0]?.saslPort ?? 0
    expect(await mandate(['init', '--brokers', own.bootstrap.join(','), ...patientFlags])).toMatchObject({ code: 0 })
  })
  afterAll(async () => {
    rmSync(folder, { recursive: true })
    await own?.stop()
  })

  function fileOf(name: string, ...lines: readonly string[]): string {
    const path = join(folder, name)
    writeFileSync(path, lines.join('\n'))
    return path
  }

  /** The variables that the broker needs, with the certificates as text. */
  const variables = (more: Readonly<Record<string, string>> = {}): Record<string, string> => ({
    KAFKA_BROKERS: `127.0.0.1:${tlsPort}`,
    KAFKA_SASL_MECHANISM: 'SCRAM-SHA-256',
    KAFKA_SASL_USERNAME: 'operator',
    KAFKA_SASL_PASSWORD: 'hunter2',
    KAFKA_SSL_CA: broker.cert,
    KAFKA_SSL_CERT: operator.cert,
    KAFKA_SSL_KEY: operator.key,
    ...more,
  })

  test('a command runs under the role', async () => {
    const finished = await mandate(['run', 'orders', ...patientFlags, '--', 'echo', 'leading'], {
      environment: variables(),
    })
    expect(finished).toEqual({ code: 0, signal: null, stdout: 'leading\n', stderr: noComplaint })
  })

  test('certificates and keys are taken from variables, and from a file of Java or librdkafka', async () => {
    const passphrase = 'correct horse'
    const sealed = createPrivateKey(operator.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase,
    })
    const [ca, key] = [fileOf('ca.pem', broker.cert), fileOf('operator.key', String(sealed))]
    const java = fileOf(
      'java.properties',
      setupTimeout,
      `bootstrap.servers=127.0.0.1:${tlsPort}`,
      'security.protocol=SASL_SSL',
      'sasl.mechanism=SCRAM-SHA-256',
      'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="operator" password="hunter2";',
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${ca}`,
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${fileOf('both.pem', String(sealed), operator.cert)}`,
      `ssl.key.password=${passphrase}`,
    )
    const librdkafka = fileOf(
      'librdkafka.properties',
      setupTimeout,
      `bootstrap.servers=localhost:${tlsPort}`,
      'security.protocol=sasl_ssl',
      'sasl.mechanisms=PLAIN',
      'sasl.username=operator',
      'sasl.password=hunter2',
      `ssl.ca.location=${ca}`,
      `ssl.certificate.location=${join(folder, 'operator.cert')}`,
      `ssl.key.location=${key}`,
      `ssl.key.password=${passphrase}`,
      // The certificate is of 127.0.0.1.
      'ssl.endpoint.identification.algorithm=none',
    )
    const attempts = [
      mandate(['roles', ...patientFlags], {
        environment: variables({ KAFKA_SSL_KEY: key, KAFKA_SSL_KEY_PASSWORD: passphrase }),
      }),
      mandate(['roles', '--config', java]),
      mandate(['roles', '--config', librdkafka]),
    ]
    for (const { code, stderr } of await Promise.all(attempts)) expect([code, stderr]).toEqual([0, noComplaint])
  })

  // Kafka 3.0 sends an alert that the client cannot decrypt.
  const alert = isKafkaBefore('3.7') ? 'TLS error' : 'alert bad certificate'

  test.concurrent.each<[string, () => Readonly<Record<string, string>>, string]>([
    [
      'a broker whose certificate nobody vouches for',
      () => ({ KAFKA_SSL_CA: operator.cert }),
      'self-signed certificate',
    ],
    ['a certificate of another host', () => ({ KAFKA_BROKERS: `localhost:${tlsPort}` }), 'Host: localhost'],
    ['no certificate of the client', () => ({ KAFKA_SSL_CERT: '', KAFKA_SSL_KEY: '' }), alert],
    ['TLS where there is none', () => ({ KAFKA_BROKERS: own.bootstrap.join(',') }), 'before secure TLS connection'],
    [
      'no TLS where there is some',
      () => ({ KAFKA_SSL_CA: '', KAFKA_SSL_CERT: '', KAFKA_SSL_KEY: '' }),
      'if this listener uses TLS',
    ],
  ])('%s ends with 6 and is named', async (_case, more, named) => {
    const { code, stderr } = await mandate(['roles'], { environment: variables(more()) })
    expect([code, stderr]).toEqual([6, expect.stringContaining(named)])
  })
}
