/** The flags that the console adds to the commands on its pages. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { clusterWords } from '../../../src/cli/console/cluster-words.js'

const folder = mkdtempSync(join(tmpdir(), 'mandate-words-'))
afterAll(() => rmSync(folder, { recursive: true }))
const [config, module] = [join(folder, 'kafka.properties'), join(folder, 'kafka.mjs')]
writeFileSync(config, 'bootstrap.servers=SASL_SSL://a:1,SASL_SSL://b:2\nsasl.password=secret\n')
writeFileSync(module, '')

test.each([
  ['flags', { brokers: 'a', topic: 'roles' }, ['a:9092'], {}, ['--brokers', 'a:9092', '--topic', 'roles']],
  ['variables', {}, ['a:1'], { KAFKA_BROKERS: 'SSL://a:1', KAFKA_SASL_PASSWORD: 'secret' }, ['--brokers', 'SSL://a:1']],
  [
    'a file',
    { config: relative('.', config) },
    ['a:1', 'b:2'],
    {},
    ['--brokers', 'SASL_SSL://a:1,SASL_SSL://b:2', '--config', config],
  ],
  ['a module', {}, ['a:1'], { MANDATE_KAFKA_MODULE: module }, ['--brokers', 'a:1', '--kafka-module', module]],
  [
    "a module's client",
    { kafkaModule: module },
    [`the brokers of ${module}`],
    { KAFKA_BROKERS: 'a:1' },
    ['--kafka-module', module],
  ],
])('name the cluster of a console that is set up by %s', (_, flags, brokers, environment, words) => {
  expect(clusterWords({ logLevel: 'warn', ...flags }, brokers, environment)).toEqual(words)
})
