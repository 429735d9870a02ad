/** Real brokers whose connections are limited or slow. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { KafkaOptions } from '../../../src/index.js'
import { type KafkaClusterOptions, startCluster } from '../../../tools/brokers/cluster.js'
import { startDelayingProxy } from '../../../tools/brokers/delaying-proxy.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { freePort } from '../../support/free-ports.js'
import { makeTopic } from '../../support/hand-writer.js'
import { LiveClients } from '../../support/live.js'
import { limitNewConnections } from '../../support/quota.js'
import { startSlowListener } from '../../support/slow-listener.js'

export interface LimitedBroker {
  readonly kafka: KafkaOptions
  /** The same settings, for the command line. */
  readonly environment: Readonly<Record<string, string>>
  /** An empty topic. */
  readonly topic: string
  stop(): Promise<void>
}

/** The broker's connections to itself count too. */
export function withFewConnections(): Promise<LimitedBroker> {
  return startWarm({ overrides: { 'max.connections.per.ip': '15' } })
}

export async function withRareConnections(): Promise<LimitedBroker> {
  const broker = await startWarm({})
  await limitNewConnections(broker.address, 1)
  return broker
}

export async function farAway(): Promise<LimitedBroker> {
  const roundTripMs = 150
  const sasl = { mechanism: 'scram-sha-256', username: 'app', password: 'secret' } as const
  const { key, cert } = selfSignedCertificate('broker')
  const folder = mkdtempSync(join(tmpdir(), 'mandate-far-'))
  const tlsKeystore = join(folder, 'keystore.pem')
  writeFileSync(tlsKeystore, key + cert)
  // The proxy delays only data, so this listener adds the round trip of TCP's handshake.
  const listener = await startSlowListener(roundTripMs)
  const secured = { saslUsers: { app: sasl.password }, tlsKeystore, advertisedSaslPort: listener.port }
  const broker = await startWarm(secured).finally(() => rmSync(folder, { recursive: true }))
  const port = await freePort()
  const closeProxy = await startDelayingProxy({ port, brokerPort: broker.saslPort, brokerId: -1, roundTripMs })
  listener.target = port
  const address = `127.0.0.1:${listener.port}`
  return {
    kafka: { brokers: [address], ssl: { ca: cert }, sasl },
    environment: {
      KAFKA_BROKERS: address,
      KAFKA_SECURITY_PROTOCOL: 'SASL_SSL',
      KAFKA_SSL_CA: cert,
      KAFKA_SASL_MECHANISM: sasl.mechanism,
      KAFKA_SASL_USERNAME: sasl.username,
      KAFKA_SASL_PASSWORD: sasl.password,
    },
    topic: broker.topic,
    async stop() {
      listener.close()
      await closeProxy()
      await broker.stop()
    },
  }
}

/** One term creates the coordination topic, and makes the broker open its connections to itself. */
async function startWarm(options: Partial<KafkaClusterOptions>) {
  const cluster = await startCluster({ nodes: 1, transactionVersion: 2, ...options })
  const [address = ''] = cluster.bootstrap
  await using clients = new LiveClients([address])
  await clients.newClient().acquire('warm-up')
  return {
    address,
    saslPort: cluster.nodes[0]?.saslPort ?? 0,
    kafka: { brokers: [address] },
    environment: { KAFKA_BROKERS: address },
    topic: await makeTopic(clients.kafka),
    stop: () => cluster.stop(),
  }
}
