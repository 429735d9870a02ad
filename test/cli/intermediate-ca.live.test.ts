/** A broker whose certificate an intermediate CA has signed, and clients that trust only a part of that chain. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { type KafkaCluster, startCluster } from '../../tools/brokers/cluster.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { describeUnless } from '../support/describe-unless.js'
import { describeWithBrokers } from '../support/kafka-suites.js'
import { silentLogger } from '../support/logger.js'
import { type Finished, mandate } from './mandate.js'

const missing = findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined
describeUnless(missing, 'with certificates', () => describeWithBrokers('an intermediate CA', suite))

function suite(): void {
  let folder = ''
  let own: KafkaCluster
  let address = ''
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8')

  /** Writes `name.pem` and `name.key`. */
  function certify(name: string, issuer?: string, extension = 'basicConstraints=critical,CA:TRUE'): void {
    const openssl = (words: string): unknown =>
      execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' })
    writeFileSync(join(folder, 'extension'), extension)
    openssl(`req -new -newkey rsa:2048 -nodes -subj /CN=${name} -keyout ${name}.key -out request`)
    const signer = issuer ? `-CA ${issuer}.pem -CAkey ${issuer}.key -CAcreateserial` : `-signkey ${name}.key`
    openssl(`x509 -req -in request -days 2 -extfile extension ${signer} -out ${name}.pem`)
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'mandate-chain-'))
    certify('root')
    certify('intermediate', 'root')
    certify('sibling', 'root')
    certify('unrelated')
    certify('broker', 'intermediate', 'subjectAltName=IP:127.0.0.1')
    const tlsKeystore = join(folder, 'keystore.pem')
    writeFileSync(tlsKeystore, ['broker.key', 'broker.pem', 'intermediate.pem'].map(read).join(''))
    own = await startCluster({ nodes: 1, transactionVersion: 2, saslUsers: { operator: 'hunter2' }, tlsKeystore })
    address = `127.0.0.1:${own.nodes[0]?.saslPort}`
  })
  afterAll(async () => {
    await own?.stop()
    rmSync(folder, { recursive: true })
  })

  function runTrusting(ca: string, flags: readonly string[], password = 'hunter2'): Promise<Finished> {
    const config = join(mkdtempSync(join(folder, 'case-')), 'client.properties')
    const lines = [
      `bootstrap.servers=${address}`,
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="operator" password="${password}";`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${join(folder, `${ca}.pem`)}`,
    ]
    writeFileSync(config, lines.join('\n'))
    return mandate(['run', ca, '--config', config, ...flags, '--', 'echo', 'leading'])
  }

  async function prepareWith(ssl: ConnectionOptions): Promise<void> {
    const sasl = { mechanism: 'plain', username: 'operator', password: 'hunter2' }
    await using client = new CoordinationClient({ kafka: { brokers: address, ssl, sasl }, logger: silentLogger })
    await client.prepareTopic()
  }

  test.each(['intermediate', 'root'])('the command line connects with only the %s CA', async (ca) => {
    expect(await runTrusting(ca, ['--wait-ms', '120000'])).toMatchObject({ code: 0, stdout: 'leading\n' })
  })

  test.concurrent.each(['unrelated', 'sibling'])('the command line refuses the broker with the %s CA', async (ca) => {
    expect(await runTrusting(ca, [])).toMatchObject({
      code: 6,
      stderr: expect.stringContaining('no CA in KAFKA_SSL_CA'),
    })
  })

  test.concurrent.each(['--restart', '--cron=@daily'])('run %s does not wait out a wrong password', async (flag) => {
    expect(await runTrusting('intermediate', [flag], 'wrong')).toMatchObject({ code: 7 })
  })

  test.concurrent('the library names the missing root, and both of its remedies work', async () => {
    const ca = read('intermediate.pem')
    await expect(prepareWith({ ca })).rejects.toThrow(/not its root CA; .* kafka.ssl.allowPartialTrustChain/)
    await prepareWith({ ca, allowPartialTrustChain: true })
    await prepareWith({ ca: ca + read('root.pem') })
  })
}
