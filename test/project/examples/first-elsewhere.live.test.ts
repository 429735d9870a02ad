/**
 * The first program where a cluster is not a plain one: a topic policy that refuses small segments, a produce quota, and a TLS listener that
 * takes its time.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ConfigResourceTypes } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type KafkaCluster, startCluster } from '../../../tools/brokers/cluster.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { describeUnless } from '../../support/describe-unless.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { limitProducers } from '../../support/quota.js'
import { type SlowListener, startSlowListener } from '../../support/slow-listener.js'

const missing = findProgram('openssl') === undefined ? 'no openssl on the PATH' : undefined
describeUnless(missing, 'with a certificate', () => describeWithBrokers('the first program', suite))

function suite(): void {
  let folder = ''
  let cert = ''
  let listener: SlowListener
  let cluster: KafkaCluster

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'mandate-first-'))
    const certificate = selfSignedCertificate('broker')
    cert = certificate.cert
    const tlsKeystore = join(folder, 'keystore.pem')
    writeFileSync(tlsKeystore, `${certificate.key}\n${certificate.cert}`)
    listener = await startSlowListener(1_500)
    cluster = await startCluster({
      nodes: 1,
      transactionVersion: 2,
      saslUsers: { service: 'secret' },
      tlsKeystore,
      advertisedSaslPort: listener.port,
      overrides: { 'create.topic.policy.class.name': 'LargeSegments' },
    })
    listener.target = cluster.nodes[0]?.saslPort ?? 0
  })
  afterAll(async () => {
    listener?.close()
    await cluster?.stop()
    rmSync(folder, { recursive: true, force: true })
  })

  async function expectStory(program: Program): Promise<void> {
    try {
      await program.line(/^leading: term \d+, token \d+:\d+$/)
      await program.line(/^sent: hello 2, at offset \d+$/)
      program.signal('SIGINT')
      expect(await program.ended, program.output).toBe(0)
      expect(program.stderr).toBe('')
    } finally {
      await program.end()
    }
  }

  test('leads where a topic policy refuses small segments, and keeps the other settings', async () => {
    const { bootstrap } = cluster
    await expectStory(new Program('examples/first.mjs', bootstrap))
    const admin = kafkaAt(bootstrap).admin()
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: '__coordination_state' }]
    const described = await admin.describeConfigs({ resources, includeSynonyms: false })
    await admin.disconnect()
    const settings = new Map(
      described.resources[0]?.configEntries.map(({ configName, configValue }) => [configName, configValue]),
    )
    expect(settings.get('cleanup.policy')).toBe('compact')
    expect(settings.get('segment.ms')).toBe('300000')
    expect(Number(settings.get('segment.bytes'))).toBeGreaterThan(52_428_800)
  })

  test('leads under a quota', async () => {
    const [broker = ''] = cluster.bootstrap
    await limitProducers(broker, 64 * 1024)
    await expectStory(new Program('examples/first.mjs', [broker]))
    await limitProducers(broker, undefined)
  })

  test('leads behind a TLS listener that takes 1.5 s to respond, with a connectionTimeout that allows it', async () => {
    const text = readFileSync(projectPath('examples', 'first.mjs'), 'utf8')
    const options = {
      connectionTimeout: 10_000,
      ssl: { ca: [cert] },
      sasl: { mechanism: 'plain', username: 'service', password: 'secret' },
    }
    const adapted = text.replace('new Kafka({ brokers,', `new Kafka({ brokers, ...${JSON.stringify(options)},`)
    expect(adapted).not.toBe(text)
    // Within the project, where `mandate` is found by its name.
    const path = join('build', 'first-elsewhere.mjs')
    mkdirSync(projectPath('build'), { recursive: true })
    writeFileSync(projectPath(path), adapted)
    await expectStory(new Program(path, [`127.0.0.1:${listener.port}`]))
  })
}
