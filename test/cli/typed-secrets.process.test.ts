/** A secret in the wrong place is not printed, and the message still says what is wrong. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { type Finished, mandate } from './mandate.js'

const folder = mkdtempSync(join(tmpdir(), 'mandate-secrets-'))
afterAll(() => rmSync(folder, { recursive: true }))

function expectHidden({ code, stdout, stderr }: Finished, shown: string): void {
  expect(code).not.toBe(0)
  expect(stderr).toContain(shown)
  expect(stdout + stderr).not.toMatch(/hunter|zebra/i)
}

test.concurrent.each([
  [['roles', '--password=hunter2'], "unknown option '--password=...'"],
  [["--pw=hunter'2\nzebra", 'roles'], "unknown option '--pw=...'"],
  [['fleet', 'show', 'a', '--password hunter2'], "unknown option '--password ...'"],
  [['roles', '--password', 'hunter2'], "unknown option '--password'"],
  [['roles', '-phunter2'], "unknown option '-p...'"],
  [['KAFKA_SASL_PASSWORD=hunter2 zebra', 'roles'], "unknown command 'KAFKA_SASL_PASSWORD=...'"],
  [['roles', '--timeout-ms', '--password=hunter"2\\zebra'], 'Expected a whole number, got "--password=..."'],
  [['roles', '--config', 'sasl.password=hunter2'], '--config sasl.password=... is not the path'],
  [['roles', '--config=sasl.pasword=hunter2'], '--config sasl.pasword=... is not the path'],
  [['roles', '--config', 'sasl.password: hunter2'], '--config sasl.password: ... is not the path'],
  [['roles', '--config', 'sasl_ssl://alice:hunter2@kafka:9092'], '//alice:... is not the path'],
  [['run', 'orders', '--', 'DB_PASSWORD=hunter2', 'true'], '"DB_PASSWORD=..." was not found'],
  [['fleet', 'call', 'a', 'b', 'c', '{"password":hunter2}'], 'The input is not JSON: Unexpected token;'],
  [['fleet', 'call', 'a', 'b', 'c', '--secret=hunter2'], "unknown option '--secret=...'"],
])('the words %j', async (words, shown) => {
  expectHidden(await mandate(words), shown)
})

test.concurrent.each([
  ['sasl.passwordhunter', 'sasl.password... in'],
  ['sasl.password"hunter2"', 'sasl.password... in'],
  ['sasl.passwordhunter=zebra', 'sasl.password... in'],
  ['sasl.password-hunter zebra', 'sasl.password... in'],
  ['sasl.paswordhunter==', 'sasl.pas... in'],
  ['ssl.keystore.passwordhunter2', 'ssl.keystore.password... in'],
  ['sasl.pasword=hunter2', 'did you mean sasl.password?'],
  ['security.protocol: SASL_SSL sasl.password: hunter2', 'two settings seem to be joined'],
])('the property line %s', async (line, shown) => {
  const path = join(mkdtempSync(join(folder, 'case-')), 'client.properties')
  writeFileSync(path, line)
  expectHidden(await mandate(['roles', '--config', path]), shown)
})

test.concurrent.each([
  [{ KAFKA_SASL_PASSWORDhunter: '' }, 'The variable KAFKA_SASL_PASSWORD... is ignored'],
  [{ KAFKA_SASL_MECHANISM: 'PLAIN KAFKA_SASL_PASSWORD: hunter2' }, 'two settings seem to be joined'],
])('the variables %j', async (environment, shown) => {
  expectHidden(await mandate(['roles'], { environment }), shown)
})
