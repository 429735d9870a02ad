/** Which credentials count while their files are rewritten. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import type { KafkaSettings } from '../../src/cli/settings/configuration.js'
import { followSettings } from '../../src/cli/settings/rotation.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { describeUnless } from '../support/describe-unless.js'

const root = mkdtempSync(join(tmpdir(), 'mandate-rotation-'))
afterAll(() => rmSync(root, { recursive: true }))

/** Undefined deletes a file. */
type Contents = Readonly<Record<string, string | undefined>>

/** Follows the file `config`. The values of `variables` are names of files. */
function follow(first: Contents, variables: Readonly<Record<string, string>> = {}) {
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
  const current = followSettings({ config: join(folder, 'config') }, environment, (text) => warnings.push(text))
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
  expect(await after({ config: config('new', 'PLAIN', 'b:2') })).toMatchObject({
    brokers: ['a:1'],
    sasl: { password: 'new' },
  })
  expect(warnings).toEqual([
    expect.stringContaining('another SASL mechanism'),
    expect.stringContaining('other brokers'),
  ])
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

  test('a cut bundle of CAs is not taken, and a new file in a folder of CAs is', async () => {
    const [one, other] = [selfSignedCertificate('one').cert, selfSignedCertificate('other').cert]
    const bundle = follow({ ca: one + other }, { KAFKA_SSL_CA: 'ca' })
    expect((await bundle.after({ ca: (one + other).slice(0, -100) })).tls?.ca).toBe(one + other)
    const folder = follow({ 'authorities/a': one }, { KAFKA_SSL_CA: 'authorities' })
    expect((await folder.after({ 'authorities/b': other })).tls?.ca).toBe(one + other)
  })
})
