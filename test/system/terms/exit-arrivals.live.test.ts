/** Exit notices reach the log from busy leaders, over TLS with SASL, and around the renewal of a SASL session. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { KafkaOptions } from '../../../src/index.js'
import { type KafkaCluster, startCluster } from '../../../tools/brokers/cluster.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell, testWhere } from '../../support/form.js'
import { makeTopic } from '../../support/hand-writer.js'
import { holdsWithin } from '../../support/holds-within.js'
import { describeWithBrokers, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { deaths, ExitingMember, exitedTerms } from './exiting-member.js'

const crashes = rounds(3, 100)
/** Of a login by PLAIN. Its renewal is due after half of that. */
const sessionMs = 20_000
/** On a busy machine, a TLS handshake can outlast the default timeouts and fail the first write. */
const timeoutMs = 30_000

for (const nodes of [1, 3] as const) {
  describeWithBrokers(nodes === 1 ? 'one broker' : 'three brokers', () => {
    let cluster: KafkaCluster
    let ca: string
    beforeAll(async () => {
      const { key, cert } = selfSignedCertificate('broker')
      const folder = mkdtempSync(join(tmpdir(), 'mandate-exit-'))
      const tlsKeystore = join(folder, 'keystore.pem')
      writeFileSync(tlsKeystore, key + cert)
      ca = cert
      const overrides = { 'listener.name.sasl.plain.connections.max.reauth.ms': `${sessionMs}` }
      const secured = { saslUsers: { app: 'secret' }, tlsKeystore, overrides }
      cluster = await startCluster({ nodes, transactionVersion: 2, ...secured }).finally(() =>
        rmSync(folder, { recursive: true }),
      )
    })
    afterAll(() => cluster?.stop())

    const newTopic = (): Promise<string> => makeTopic(kafkaAt(cluster.bootstrap))
    const bySasl = (mechanism: 'plain' | 'scram-sha-256'): KafkaOptions => ({
      brokers: cluster.nodes.map(({ saslPort }) => `127.0.0.1:${saslPort}`),
      ssl: { ca },
      connectionTimeout: timeoutMs,
      sasl: { mechanism, username: 'app', password: 'secret' },
    })

    test.each(['plain sockets', 'TLS with SASL'])(
      `99% of ${crashes} notices arrive under writes on %s`,
      async (way) => {
        const kafka = way === 'plain sockets' ? { brokers: cluster.bootstrap } : bySasl('scram-sha-256')
        const [topic, output] = await Promise.all([newTopic(), newTopic()])
        const terms: string[] = []
        let started = 0
        await Promise.all(
          deaths.map(async (by) => {
            while (started++ < crashes) {
              const leader = new ExitingMember({ kafka, topic, requestTimeoutMs: timeoutMs }, freshName('role'))
              terms.push((await leader.leads()).term)
              await leader.ask({ do: 'flood', topic: output })
              // The deaths meet different steps of a transaction.
              await delay(terms.length % 25)
              await leader.die(by)
            }
          }),
        )
        let arrived = 0
        await holdsWithin(15_000, async () => {
          const exited = await exitedTerms(cluster.bootstrap, topic)
          arrived = terms.filter((term) => exited.includes(term)).length
          return arrived === crashes
        })
        tell(`${arrived} of ${crashes} notices arrived on ${way}; brokers: ${nodes}`)
        expect(arrived / crashes).toBeGreaterThanOrEqual(0.99)
      },
    )

    async function expectNotice(end: (leader: ExitingMember) => Promise<void>): Promise<void> {
      const topic = await newTopic()
      const leader = new ExitingMember({ kafka: bySasl('plain'), topic }, freshName('role'))
      const { term } = await leader.leads()
      await end(leader)
      await eventually(async () => expect(await exitedTerms(cluster.bootstrap, topic)).toEqual([term]))
    }

    // No timer can renew the session while the event loop is blocked.
    testWhere(nodes === 1, 'a notice does not wait for a SASL renewal that is due', () =>
      expectNotice((leader) => leader.die('exception', sessionMs / 2)),
    )

    testWhere(nodes === 1, 'the idle socket outlasts its first SASL session', () =>
      expectNotice((leader) => delay(sessionMs + 1_000).then(() => leader.die('exception'))),
    )
  })
}
