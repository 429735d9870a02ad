/**
 * Rotated credentials and `--kafka-module` on a real broker. A proxy in front of the broker does the TLS, so that a
 * test can replace the certificates of both sides, and close all connections.
 */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { defaultKafkaVersion, javaArguments, kafkaArtifacts } from '../../tools/brokers/artifacts.js'
import { type KafkaCluster, startCluster } from '../../tools/brokers/cluster.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { type Certificate, selfSignedCertificate } from '../support/certificate.js'
import { describeUnless } from '../support/describe-unless.js'
import { eventually } from '../support/eventually.js'
import { describeWithBrokers } from '../support/kafka-suites.js'
import { patientFlags } from '../support/patient-flags.js'
import { projectPath } from '../support/project-root.js'
import { tokenOf } from '../system/security/secured-broker.js'
import { endRunningAfterEach, mandate, type Running, startMandate } from './mandate.js'

const missing = findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined
describeUnless(missing, 'with certificates', () => describeWithBrokers('logging in on the command line', suite))

const [oldPassword, newPassword] = ['old-secret-41c7', 'new-secret-9be2']
const patient = ['--timeout-ms', '120000']

function suite(): void {
  let folder = ''
  let address = ''
  let cluster: KafkaCluster
  let broker: Certificate
  const sockets = new Set<Socket>()
  /** The name that a client's certificate must have. Undefined lets in any client. */
  let allowedClient: string | undefined
  const proxy = createServer({ requestCert: true, rejectUnauthorized: false }, (client) => {
    if (allowedClient !== undefined && client.getPeerCertificate().subject?.CN !== allowedClient) {
      client.destroy()
      return
    }
    const server = connect(cluster.nodes[0]?.saslPort ?? 0, '127.0.0.1')
    for (const [from, to] of [[client, server] as const, [server, client] as const]) {
      sockets.add(from)
      from.on('error', () => undefined).on('close', () => to.destroy())
      from.pipe(to)
    }
  })

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'mandate-log-in-'))
    broker = selfSignedCertificate('broker')
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const { port } = proxy.address() as AddressInfo
    address = `127.0.0.1:${port}`
    cluster = await startCluster({
      nodes: 1,
      transactionVersion: 2,
      saslUsers: { app: oldPassword, steady: oldPassword },
      advertisedSaslPort: port,
      overrides: {
        'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,OAUTHBEARER',
        'listener.name.sasl.oauthbearer.sasl.jaas.config':
          'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";',
        'listener.name.sasl.scram-sha-256.connections.max.reauth.ms': '4000',
      },
    })
    expect(await mandate(['init', '--brokers', cluster.bootstrap.join(), ...patientFlags])).toMatchObject({ code: 0 })
  })
  beforeEach(() => {
    proxy.setSecureContext(broker)
    allowedClient = undefined
  })
  endRunningAfterEach()
  afterAll(async () => {
    closeConnections()
    proxy.close()
    rmSync(folder, { recursive: true })
    await cluster?.stop()
  })

  function closeConnections(): void {
    for (const socket of sockets) socket.destroy()
    sockets.clear()
  }

  function fileOf(name: string, ...lines: readonly string[]): string {
    writeFileSync(join(folder, name), lines.join('\n'))
    return join(folder, name)
  }

  /** Updates a Secret's volume as the kubelet does: each file is a link through `..data`, which it replaces. */
  function mountSecret(name: string, files: Readonly<Record<string, string>>): string {
    const volume = join(folder, name)
    const isNew = mkdirSync(volume, { recursive: true }) !== undefined
    const version = mkdtempSync(join(volume, '..version'))
    for (const [file, text] of Object.entries(files)) {
      writeFileSync(join(version, file), text)
      if (isNew) symlinkSync(join('..data', file), join(volume, file))
    }
    symlinkSync(version, join(volume, '..data_tmp'))
    renameSync(join(volume, '..data_tmp'), join(volume, '..data'))
    return volume
  }

  async function changePassword(user: string, password: string): Promise<void> {
    const artifacts = await kafkaArtifacts(defaultKafkaVersion)
    const change = ['--alter', '--add-config', `SCRAM-SHA-256=[password=${password}]`, '--user', user]
    const tool = ['kafka.admin.ConfigCommand', '--bootstrap-server', cluster.bootstrap.join(), ...change]
    await promisify(execFile)(artifacts.java, [...javaArguments(artifacts), ...tool])
  }

  const scram = (username: string): Record<string, string> => ({
    KAFKA_BROKERS: address,
    KAFKA_SSL_CA: broker.cert,
    KAFKA_SASL_MECHANISM: 'SCRAM-SHA-256',
    KAFKA_SASL_USERNAME: username,
  })
  const eachSecond = ['--lease-ms', '6000', '--cron', '* * * * * *', '--', 'printenv', 'MANDATE_DUE']
  const nextRun = (job: Running, after = Date.now()) => job.line((due) => Date.parse(due) > after)

  async function expectNoSecretIn(commands: readonly Running[]): Promise<void> {
    for (const { process } of commands) process.kill('SIGKILL')
    const ends = await Promise.all(commands.map(({ finished }) => finished))
    expect(ends.map(({ signal }) => signal)).toEqual(commands.map(() => 'SIGKILL'))
    expect(JSON.stringify(ends)).not.toMatch(/-secret-|PRIVATE KEY/)
  }

  test('commands that were refused work again once their files have the new password', async () => {
    const properties = (password: string): string =>
      `socket.connection.setup.timeout.ms=120000\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="app" password="${password}";`
    const volume = mountSecret('passwords', { password: `${oldPassword}\n` })
    const config = fileOf('client.properties', properties(oldPassword))
    const byFile = { environment: { ...scram('app'), KAFKA_SASL_PASSWORD_FILE: join(volume, 'password') } }
    const byConfig = { environment: scram('app') }
    const job = startMandate(['run', 'rotated', '--log-level', 'debug', ...patientFlags, ...eachSecond], byFile)
    const watch = startMandate(['watch', 'later', '--config', config], byConfig)
    const follow = ['read', '__coordination_state', '--follow', '-o', 'table', '--config', config]
    const read = startMandate(follow, byConfig)
    const site = startMandate(['console', '--port', '0', ...patientFlags], byFile)
    const [url] = await Promise.all([site.line(Boolean), nextRun(job), watch.line(Boolean), read.line(Boolean)])

    let log = ''
    job.process.stderr?.on('data', (text: string) => {
      log += text
    })
    await changePassword('app', newPassword)
    await eventually(() => log.includes('it has authenticated successfully before'))
    closeConnections()
    mountSecret('passwords', { password: `${newPassword}\n` })
    fileOf('client.properties', properties(newPassword))

    const plain = ['--brokers', cluster.bootstrap.join(), ...patientFlags]
    const later = startMandate(['run', 'later', '--member-id', 'latecomer', ...plain, ...eachSecond])
    const hasLatecomer = (text: string): boolean => text.includes('latecomer')
    await Promise.all([nextRun(job), watch.line(hasLatecomer), read.line(hasLatecomer)])
    await eventually(async () => hasLatecomer(await (await fetch(new URL('api/roles', url))).text()))
    await expectNoSecretIn([job, watch, read, site, later])
  })

  test('a job follows a new CA, certificate and key, and reads a pipe once', async () => {
    const [first, second] = [selfSignedCertificate('first'), selfSignedCertificate('second')]
    const renewed = selfSignedCertificate('renewed')
    const volume = mountSecret('tls', { 'ca.crt': broker.cert, 'tls.crt': first.cert, 'tls.key': first.key })
    const pipe = join(folder, 'pipe')
    execFileSync('mkfifo', [pipe])
    execFile('sh', ['-c', 'echo "$0" > "$1"', oldPassword, pipe])
    const environment = {
      ...scram('steady'),
      KAFKA_SASL_PASSWORD_FILE: pipe,
      KAFKA_SSL_CA: join(volume, 'ca.crt'),
      KAFKA_SSL_CERT: join(volume, 'tls.crt'),
      KAFKA_SSL_KEY: join(volume, 'tls.key'),
    }
    allowedClient = 'first'
    const job = startMandate(['run', 'renewed', ...patientFlags, ...eachSecond], { environment })
    await nextRun(job)

    fileOf('tls/tls.crt', second.cert)
    closeConnections()
    await nextRun(job, Date.now() + 1_000)

    proxy.setSecureContext(renewed)
    allowedClient = 'second'
    closeConnections()
    mountSecret('tls', { 'ca.crt': renewed.cert, 'tls.crt': second.cert, 'tls.key': second.key })
    await nextRun(job, Date.now() + 1_000)
    await expectNoSecretIn([job])
    expect((await job.finished).stderr).toContain('the certificate and the key do not belong together')
  })

  test.each(['the file', 'a variable'])(
    'a job with brokers from %s keeps its credentials when its file is rewritten for another cluster',
    async (source) => {
      const properties = (brokers: string, user: string, password: string, ca: Certificate): string =>
        fileOf(
          'moved.properties',
          `bootstrap.servers=${brokers}`,
          `ssl.ca.location=${fileOf(`${user}.crt`, ca.cert)}`,
          'sasl.mechanism=SCRAM-SHA-256',
          `sasl.username=${user}`,
          `sasl.password=${password}`,
        )
      const config = properties(address, 'steady', oldPassword, broker)
      const environment = source === 'a variable' ? { KAFKA_BROKERS: address } : {}
      const role = `moved-${source.length}`
      const job = startMandate(['run', role, '--config', config, '--wait-ms', '120000', ...eachSecond], { environment })
      await nextRun(job)

      properties('kafka.invalid:9093', 'other', 'other-secret-77d0', selfSignedCertificate('other'))
      closeConnections()
      await nextRun(job, Date.now() + 1_000)
      await expectNoSecretIn([job])
      expect((await job.finished).stderr).toContain(`names none of the brokers in use (${address})`)
    },
  )

  test('a truststore with only the intermediate CA is enough', async () => {
    const signed = (name: string, by: Certificate, extension: string): Certificate => {
      const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', `/CN=${name}`, '-addext', extension]
      const [key, cert] = [join(folder, `${name}.key`), join(folder, `${name}.crt`)]
      const signer = ['-CA', fileOf('signer.crt', by.cert), '-CAkey', fileOf('signer.key', by.key)]
      execFileSync('openssl', [...request, ...signer, '-keyout', key, '-out', cert], { stdio: 'ignore' })
      return { key: readFileSync(key, 'utf8'), cert: readFileSync(cert, 'utf8') }
    }
    const intermediate = signed('intermediate', broker, 'basicConstraints=critical,CA:true')
    proxy.setSecureContext(signed('leaf', intermediate, 'subjectAltName=IP:127.0.0.1'))
    const environment = { ...scram('steady'), KAFKA_SASL_PASSWORD: oldPassword, KAFKA_SSL_CA: intermediate.cert }
    expect(await mandate(['roles', ...patient], { environment })).toMatchObject({ code: 0 })
  })

  /** The environment for the module that the manual prints. */
  async function withPrintedModule(lifetimeSeconds: number): Promise<{ environment: Record<string, string> }> {
    const page = readFileSync(projectPath('docs/reference/command-line.md'), 'utf8')
    const [, source = ''] = /### Kafka module.*?```js\n(.*?)```/s.exec(page) ?? []
    const environment = {
      MANDATE_KAFKA_MODULE: fileOf('printed.mjs', source),
      TOKEN_FILE: fileOf('token', (await tokenOf('app', lifetimeSeconds)).value, ''),
      NODE_EXTRA_CA_CERTS: fileOf('extra.pem', broker.cert),
      KAFKA_BROKERS: address,
      KAFKA_SASL_MECHANISM: 'GSSAPI',
    }
    return { environment }
  }

  test("the manual's module logs in by OAUTHBEARER", async () => {
    const options = await withPrintedModule(3_600)
    const job = startMandate(['run', 'bearer', '--cron', '* * * * * *', '--', 'printenv', 'MANDATE_DUE'], options)
    await nextRun(job)
    const described = await mandate(['describe', 'bearer', ...patient], options)
    expect(described).toMatchObject({ code: 0, stdout: expect.stringContaining('"held"') })
    const proved = await mandate(['doctor', '--prove', ...patient], options)
    expect(proved).toMatchObject({ code: 0, stdout: expect.stringContaining('passed') })
    expect(await mandate(['fleet', 'list', ...patient], options)).toMatchObject({ code: 0 })
  })

  test('a refused token ends with 7, and the message names the module', async () => {
    const options = await withPrintedModule(-60)
    const { code, stderr } = await mandate(['roles', ...patient], options)
    expect([code, stderr]).toEqual([7, expect.stringContaining(`check sasl in ${join(folder, 'printed.mjs')}`)])
    expect(stderr).not.toContain(readFileSync(join(folder, 'token'), 'utf8').trim())
  })

  const kafkajs = pathToFileURL(projectPath('node_modules/kafkajs/index.js')).href
  test.each([
    ['a kafkajs client', 'new Kafka({ brokers: [address], ssl, sasl, logLevel: 5, connectionTimeout: 120000 })'],
    ['a function of brokers', '{ brokers: async () => [address], ssl, sasl }'],
    ['brokers with a protocol', "{ brokers: 'SASL_SSL://' + address, sasl }"],
  ])('a module may export %s, log, and leave a timer', async (_case, exported) => {
    const path = fileOf(
      'a module #1.mjs',
      `import { Kafka } from '${kafkajs}'`,
      `const [address, ssl] = ['${address}', true]`,
      `const sasl = { mechanism: 'plain', username: 'steady', get password() { return '${oldPassword}' } }`,
      "setInterval(() => {}, 1000); console.log('loaded')",
      `export default ${exported}`,
    )
    const environment = { NODE_EXTRA_CA_CERTS: fileOf('extra.pem', broker.cert) }
    const { code, stdout, stderr } = await mandate(['roles', '--kafka-module', path, ...patient], { environment })
    expect([code, stderr]).toEqual([0, expect.stringMatching(/^loaded\n/)])
    expect(JSON.parse(stdout)).toBeTypeOf('object')
  })

  test("a token provider's failure ends with 6, and is named without its request", async () => {
    const options = await withPrintedModule(3_600)
    const path = fileOf(
      'failing.mjs',
      `const error = Object.assign(new Error('status code 503'), { request: '${oldPassword}' })`,
      "export default { ssl: true, sasl: { mechanism: 'oauthbearer', oauthBearerProvider: () => Promise.reject(error) } }",
    )
    // A busy machine may not reach the provider within the 5 s.
    const { code, stderr } = await eventually(async () => {
      const finished = await mandate(['roles', '--kafka-module', path], options)
      expect(finished.stderr).toMatch(/did not respond within 5 s: .*status code 503/)
      return finished
    })
    expect(code).toBe(6)
    expect(stderr).not.toContain(oldPassword)
  })
}
