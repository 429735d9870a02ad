/** `--kafka-module` with modules that go wrong, and beside the other settings. */
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { modulePathOf, sourceOfModule } from '../../src/cli/settings/kafka-module.js'
import { startDevBroker } from '../../src/testing/index.js'
import { freePort } from '../support/free-ports.js'
import { mandate, startMandate } from './mandate.js'
import { nextOf, startWrapped, storyOf } from './wrapped.js'

const secret = 'hunter2'
const folder = mkdtempSync(join(tmpdir(), 'mandate-module-'))
afterAll(() => rmSync(folder, { recursive: true }))

function moduleOf(source: string): string {
  const own = mkdtempSync(join(folder, 'case'))
  writeFileSync(join(own, 'throws.cjs'), "throw new Error('no vault')")
  writeFileSync(join(own, 'kafka.mjs'), source)
  return join(own, 'kafka.mjs')
}

const hanging = "console.error('loading'); await new Promise(() => {})"
const withRequest = `Object.assign(new Error('status 503'), { request: '${secret}' })`

test.concurrent.each<[source: string, code: number, said: string]>([
  [hanging, 2, 'has not loaded within 30 s'],
  [`export default { password: 'a' ${secret} }`, 2, 'cannot be loaded: SyntaxError'],
  [`export default { password: ${secret} }`, 2, 'cannot be loaded: ReferenceError'],
  [`JSON.parse('${secret}')`, 2, 'cannot be loaded: SyntaxError'],
  ["import { nothing } from 'node:fs'", 2, "export named 'nothing'"],
  ["import 'not-installed'", 2, "Cannot find package 'not-installed'"],
  ["import './throws.cjs'", 2, 'cannot be loaded: no vault'],
  [`throw ${withRequest}`, 2, 'cannot be loaded: status 503'],
  [`Promise.reject(${withRequest}); ${hanging}`, 1, 'kafka.mjs: Error: status 503'],
  [`setTimeout(() => JSON.parse('${secret}')); ${hanging}`, 1, 'kafka.mjs: SyntaxError'],
  [
    `export default { brokers: 'localhost', sasl: { mechanism: 'plain', username: 'a', get password() { return JSON.parse('${secret}') } } }`,
    2,
    'kafka.mjs has thrown: SyntaxError',
  ],
  [`export default { brokers: async () => JSON.parse('${secret}') }`, 6, 'kafka.mjs has thrown: SyntaxError'],
  ["export default { brokers() { throw new Error('no discovery') } }", 6, 'kafka.mjs has thrown: no discovery'],
  ['export const kafka = {}', 2, 'has no default export'],
  [`export default '${secret}'`, 2, 'is a string'],
  ['export default async () => ({})', 2, 'is a function'],
  ['export default Promise.resolve({})', 2, 'export default await'],
  ['export default { ssl: true }', 2, 'add brokers to the default export'],
  [`export default { brokers: 'app:${secret}@localhost' }`, 2, 'brokers in '],
  [`export default { brokers: 'localhost', sasl: '${secret}' }`, 2, 'kafka.mjs is of type string'],
  ["export default { brokers: 'localhost', sasl: { mechanism: 'plain' } }", 2, 'sasl.username in '],
])('the module `%s` ends with %i', async (source, code, said) => {
  const finished = await mandate(['roles', '--kafka-module', moduleOf(source)])
  expect(finished).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(said) })
  expect(finished.stderr).not.toContain(secret)
})

test.each([
  ['a default export', 'export default { brokers }'],
  ['a default export beside others', 'export const region = "eu"; export default { brokers }'],
  ['named exports', 'export { brokers }'],
  ['`export =`', 'export = { brokers }'],
])("TypeScript's CommonJS output of %s loads", async (_case, exports) => {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const source = `const brokers: string[] = ${JSON.stringify(broker.bootstrap)}; ${exports}`
  const path = join(mkdtempSync(join(folder, 'case')), 'kafka.js')
  writeFileSync(path, ts.transpile(source, { module: ts.ModuleKind.CommonJS }))
  const finished = await mandate(['run', 'role', '--kafka-module', path, '--wait-ms', '120000', '--', 'echo', 'ran'])
  expect(finished).toMatchObject({ code: 0, stdout: 'ran\n', stderr: '' })
})

test('a signal ends `run` while its module loads', async () => {
  const { process: child, finished } = startMandate(['run', 'role', '--kafka-module', moduleOf(hanging), '--', 'true'])
  await once(child.stderr ?? child, 'data')
  child.kill('SIGTERM')
  expect(await finished).toMatchObject({ signal: 'SIGTERM', stderr: 'loading\n' })
})

test('the error of a token provider quotes no secret', async () => {
  const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: () => JSON.parse(secret) }
  const option = sourceOfModule({ brokers: 'localhost', sasl }, 'kafka.mjs', {}, {}).optionFor([]) as {
    sasl: typeof sasl
  }
  await expect(option.sasl.oauthBearerProvider()).rejects.toThrow(
    /^oauthBearerProvider in kafka.mjs has thrown: SyntaxError;/,
  )
})

test('a later error of the module stops the command of `run` in order, and frees the role', async () => {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const path = moduleOf("process.on('SIGWINCH', () => Promise.reject(new Error('no refresh'))); export default {}")
  const flags = ['--restart', '--lease-ms', '900000', '--kafka-module', path]
  const run = startWrapped(broker.bootstrap, 'role', '$WORKER a cleanup=0.3; true', { flags })
  await nextOf(run, 'a', 'started')
  process.kill(run.pid, 'SIGWINCH')
  expect([await run.ended, storyOf(run, 'a')]).toEqual([{ code: 1, signal: null }, ['started', 'term', 'done']])
  expect(await mandate(['describe', 'role', '-b', broker.bootstrap.join()])).toMatchObject({ code: 3 })
})

test('an unreachable broker of a module ends with 6', async () => {
  const port = await freePort()
  const environment = { MANDATE_KAFKA_MODULE: moduleOf(`export default { brokers: '127.0.0.1:${port}' }`) }
  const { code, stderr } = await mandate(['roles'], { environment })
  expect([code, stderr]).toEqual([6, expect.stringContaining(`Kafka at 127.0.0.1:${port} did not respond`)])
})

test('a module is loaded only if it is named, and --config is not', () => {
  const path = moduleOf('')
  const named = { MANDATE_KAFKA_MODULE: path }
  expect(modulePathOf({}, { MANDATE_KAFKA_MODULE: '' })).toBeUndefined()
  expect(modulePathOf({ config: 'file' }, named)).toBeUndefined()
  expect(modulePathOf({}, named)).toBe(path)
  expect(() => modulePathOf({ config: 'file', kafkaModule: path }, {})).toThrow('cannot be combined')
  expect(() => modulePathOf({ kafkaModule: 'gone.mjs' }, named)).toThrow('--kafka-module is "gone.mjs", which is not')
  expect(() => modulePathOf({ kafkaModule: `password=${secret}` }, {})).toThrow('"password=..."')
})

test("flags and variables override a module's brokers and client id, but not its protocol", () => {
  const optionOf = (flags: object, environment: Record<string, string>): object => {
    const source = sourceOfModule({ brokers: ['SSL://own:1'], clientId: 'own' }, 'kafka.mjs', flags, environment)
    return source.optionFor(source.brokers)
  }
  const variables = { KAFKA_BOOTSTRAP_SERVERS: 'a:1, b:2', KAFKA_CLIENT_ID: 'variable', KAFKA_SSL_ENABLED: 'false' }
  expect(optionOf({}, { KAFKA_BROKERS: '' })).toEqual({ brokers: ['SSL://own:1'], clientId: 'own' })
  expect(optionOf({}, variables)).toEqual({ brokers: ['SSL://a:1', 'SSL://b:2'], clientId: 'variable' })
  expect(optionOf({ brokers: 'c:3', clientId: 'flag' }, variables)).toEqual({
    brokers: ['SSL://c:3'],
    clientId: 'flag',
  })
  expect(() => sourceOfModule({ producer() {} }, 'kafka.mjs', { brokers: 'c:3' }, {})).toThrow(
    '--brokers cannot change',
  )
})
