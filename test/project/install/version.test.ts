/** The versions that the source names, and a call of the constructor that newcomers write. */
import { Kafka } from 'kafkajs'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { checkNode, packageVersion } from '../../../src/version.js'
import { textOf } from '../docs/pages.js'

test('the source has the version of package.json', () => {
  expect(JSON.parse(textOf('package.json'))).toMatchObject({ version: packageVersion })
})

test('a Node.js that is too old is told which one is needed', () => {
  expect(() => checkNode('18.20.8')).toThrow('mandate needs Node.js 20.19 or newer, and this is Node.js 18.20.8')
  for (const version of ['20.0.0', '20.19.0', '22.1.0', process.versions.node])
    expect(() => checkNode(version)).not.toThrow()
})

test('a client in place of the options is told how to be given', () => {
  const kafka = new Kafka({ brokers: ['localhost:9092'] })
  expect(() => new CoordinationClient(kafka as never)).toThrow(
    'kafka is missing in the options; write new CoordinationClient({ kafka: { brokers, ssl, sasl } }), or give a kafkajs Kafka as kafka',
  )
})
