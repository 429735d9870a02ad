/** Which credentials count while their files are rewritten. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import type { KafkaSettings } from '../../src/cli/settings/configuration.js'
import { trackSettings } from '../../src/cli/settings/rotation.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { describeUnless } from '../support/describe-unless.js'

const root = mkdtempSync(join(tmpdir(), 'mandate-rotation-'))
afterAll(() => rmSync(root, { recursive: true }))

/** Undefined deletes a file. */
type Contents = Readonly<Record<string, string | undefined>>

/** Follows the file `config`. The values of `variables` are names of files. */
function follow(first: Contents, variables: Readonly<Record<string, string>> = {}, brokers?: string) {
  const folder = mkdtempSync(join(root, 'case'))
  mkdirSync(join(folder, 'authorities'))
  const write = (contents: Contents): void => {
    for (const [name, text] of Object.entries(contents)) {
      if (text === undefined) rmSync(join(folder, name))
      else writeFileSync(join(folder, name), text)
    }
  }
  write({ config: 'bootstrap.servers=a:1', ...first })
  const warnings: string[] = []
  const environment = Object.fromEntries(Object.entries(variables).map(([name, file]) => [name, join(folder, file)]))
  const flags = { config: join(folder, 'config'), ...(brokers === undefined ? {} : { brokers }) }
  const current = trackSettings(flags, environment, (text) => warnings.push(text))
  async function after(contents: Contents): Promise<KafkaSettings> {
    await Promise.resolve()
    write(contents)
    return current()
  }
  return { after, warnings }
}

const config = (password: string, mechanism = 'PLAIN', brokers = 'a:1'): string =>
  `bootstrap.servers=${brokers}\nsasl.mechanism=${mechanism}\nsasl.username=app\nsasl.password=${password}`

test('a properties file that is cut before its password keeps the former one', async () => {
  const { after } = follow({ config: config('old') })
  for (let length = 0; length <= config('').length; length++) {
    expect((await after({ config: config('').slice(0, length) })).sasl?.password).toBe('old')
  }
  expect((await after({ config: config('new') })).sasl?.password).toBe('new')
})

test('an empty or deleted file keeps its value, and holds back no other file', async () => {
  const { after } = follow({ config: config(''), password: 'old\n' }, { KAFKA_SASL_PASSWORD_FILE: 'password' })
  for (const password of ['', '\n', undefined]) expect((await after({ password })).sasl?.password).toBe('old')
  expect((await after({ config: undefined, password: 'new\n' })).sasl?.password).toBe('new')
})

test('other brokers and another mechanism are not taken, and each is told once', async () => {
  const { after, warnings } = follow({ config: config('old') })
  expect((await after({ config: config('new', 'SCRAM-SHA-256') })).sasl).toMatchObject({
    mechanism: 'plain',
    password: 'old',
  })
  await after({})
  expect(await after({ config: config('new', 'PLAIN', 'a:1,b:2') })).toMatchObject({
    brokers: ['a:1'],
    sasl: { password: 'new' },
  })
  expect(warnings).toEqual([
    expect.stringContaining('another SASL mechanism'),
    expect.stringContaining('other brokers'),
  ])
})

const otherCluster = expect.stringContaining('names none of the brokers in use')
const withBrokers = (brokers: string, password: string): Contents => ({ config: config(password, 'PLAIN', brokers) })
const passwordFile = { KAFKA_SASL_PASSWORD_FILE: 'password' }

test.each([
  ['a:1', 'b:1'],
  ['a:1,b:1', 'c:1,d:1'],
  ['a:1', 'a:2'],
  ['a', 'a:9093'],
  ['a:80', 'a'],
  ['a.example:1', 'a:1'],
])('nothing is taken from a file whose brokers change from %s to %s, until they change back', async (own, other) => {
  const { after, warnings } = follow(withBrokers(own, 'old'))
  const moved = { config: config('theirs', 'PLAIN', other).replace('=app', '=other') }
  expect((await after(moved)).sasl).toMatchObject({ username: 'app', password: 'old' })
  expect((await after({})).sasl?.password).toBe('old')
  expect((await after(withBrokers(own, 'new'))).sasl?.password).toBe('new')
  expect(warnings).toEqual([otherCluster])
})

test.each([
  ['kafka.example:9092', 'KAFKA.Example:9092'],
  ['kafka.example:9092', 'kafka.example'],
  ['kafka.example:9092', 'kafka.example.:09092'],
  ['kafka.example:9092', 'sasl_plaintext://kafka.example:9092'],
  ['my_kafka:9092', 'MY_KAFKA'],
  ['[::1]:9092', '[0:0:0:0:0:0:0:1]'],
  ['a:1,b:2', 'b:2 , a:1'],
])('%s and %s are the same brokers', async (own, respelled) => {
  const { after, warnings } = follow(withBrokers(own, 'old'))
  expect([(await after(withBrokers(respelled, 'new'))).sasl?.password, warnings]).toEqual(['new', []])
})

test('a list that changes step by step is compared with the one in use', async () => {
  const { after } = follow(withBrokers('a:1,b:1', 'old'))
  expect((await after(withBrokers('b:1,c:1', 'new'))).sasl?.password).toBe('new')
  expect((await after(withBrokers('c:1,d:1', 'theirs'))).sasl?.password).toBe('new')
})

test.each(['a:1', 'unused:1', '{{brokers}}/', ''])(
  'a file that named "%s" is judged by its own brokers, although a flag overrides them',
  async (first) => {
    const { after, warnings } = follow(withBrokers(first, 'old'), {}, 'a:1')
    expect((await after(withBrokers(first, 'new'))).sasl?.password).toBe('new')
    expect((await after(withBrokers('b:1', 'theirs'))).sasl?.password).toBe('new')
    expect((await after(withBrokers('', 'theirs'))).sasl?.password).toBe('new')
    expect((await after(withBrokers('a:1', 'newer'))).sasl?.password).toBe('newer')
    expect(warnings).toEqual([otherCluster, otherCluster])
  },
)

test('a password file waits while the properties name another cluster, also if they are then deleted', async () => {
  const { after } = follow({ config: config(''), password: 'old' }, passwordFile)
  expect((await after({ ...withBrokers('b:1', ''), password: 'theirs' })).sasl?.password).toBe('old')
  expect((await after({ config: undefined })).sasl?.password).toBe('old')
  expect((await after({ config: config(''), password: '' })).sasl?.password).toBe('old')
  expect((await after({ password: 'new' })).sasl?.password).toBe('new')
})

test('the brokers of a file that supplies neither brokers nor credentials hold nothing back', async () => {
  const files = { config: 'bootstrap.servers=a:1\nsasl.mechanism=PLAIN', password: 'old' }
  const { after } = follow(files, { ...passwordFile, KAFKA_SASL_USERNAME: 'app' }, 'a:1')
  expect((await after({ config: files.config.replace('a:1', 'b:1'), password: 'new' })).sasl?.password).toBe('new')
})

describeUnless(findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined, 'certificates', () => {
  test('a certificate waits for its key, and a password does not wait for them', async () => {
    const [old, next] = [selfSignedCertificate('old'), selfSignedCertificate('next')]
    const { after } = follow({ ...old, config: config('old') }, { KAFKA_SSL_CERT: 'cert', KAFKA_SSL_KEY: 'key' })
    expect(await after({ cert: next.cert, config: config('new') })).toMatchObject({
      tls: old,
      sasl: { password: 'new' },
    })
    expect((await after({ key: next.key })).tls).toMatchObject(next)
  })

  test("another cluster's CA, certificate and key are not taken", async () => {
    const [own, theirs] = [selfSignedCertificate('own'), selfSignedCertificate('theirs')]
    const { after } = follow({ ...own }, { KAFKA_SSL_CA: 'cert', KAFKA_SSL_CERT: 'cert', KAFKA_SSL_KEY: 'key' })
    expect((await after({ ...theirs, config: 'bootstrap.servers=b:1' })).tls).toMatchObject({ ...own, ca: own.cert })
  })

  test('a cut bundle of CAs is not taken, and a new file in a folder of CAs is', async () => {
    const [one, other] = [selfSignedCertificate('one').cert, selfSignedCertificate('other').cert]
    const bundle = follow({ ca: one + other }, { KAFKA_SSL_CA: 'ca' })
    expect((await bundle.after({ ca: (one + other).slice(0, -100) })).tls?.ca).toBe(one + other)
    const folder = follow({ 'authorities/a': one }, { KAFKA_SSL_CA: 'authorities' })
    expect((await folder.after({ 'authorities/b': other })).tls?.ca).toBe(one + other)
  })
})
