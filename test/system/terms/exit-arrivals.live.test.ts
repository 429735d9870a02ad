/** Exit notices reach the log from busy leaders, over TLS with SASL, and around the renewal of a SASL session. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { KafkaOptions } from '../../../src/index.js'
import { type KafkaCluster, startCluster } from '../../../tools/brokers/cluster.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell, testWhere } from '../../support/form.js'
import { makeTopic } from '../../support/hand-writer.js'
import { holdsWithin } from '../../support/holds-within.js'
import { describeWithBrokers, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { deaths, ExitingMember, exitedTerms } from './exiting-member.js'
import type { Block } from './programs/blocked.js'

const crashes = rounds(3, 100)
/** Of a login by PLAIN. Its renewal is due after half of that. */
const sessionMs = 20_000
/** On a busy machine, a TLS handshake can outlast the default timeouts and fail the first write. */
const timeoutMs = 30_000

const blocks: Record<string, Pick<Block, 'begins' | 'blocksMs'>> = {
  'a ping is overdue': { begins: { afterMs: 1_000 }, blocksMs: [5_200] },
  'a ping is overdue twice': { begins: { afterMs: 1_000 }, blocksMs: [5_200, 300] },
  'a ping is about to be sent': { begins: { afterMs: 4_950 }, blocksMs: [5_200] },
  'a ping has not been read': { begins: 'behind a ping', blocksMs: [5_200] },
  'a request times out': { begins: 'behind a request', blocksMs: [12_000] },
}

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

    testWhere(nodes === 1, 'a notice arrives from the tick after a long block', async () => {
      const topic = await newTopic()
      const kafka = { brokers: cluster.nodes.map(({ saslPort }) => `127.0.0.1:${saslPort}`), ca }
      const terms = await Promise.all(
        Object.entries(blocks).map(async ([name, block]) => {
          const setup: Block = { kafka, topic, role: freshName('role'), ...block }
          const child = Child.start('test/system/terms/programs/blocked.js', { arguments: [JSON.stringify(setup)] })
          onTestFinished(async () => void (await child.kill()))
          const { term } = await child.next('leading')
          await child.ended
          expect(child.stderr).toContain('Error: deadly exception')
          return { name, term: String(term) }
        }),
      )
      let lost: string[] = []
      await holdsWithin(10_000, async () => {
        const exited = await exitedTerms(cluster.bootstrap, topic)
        lost = terms.filter(({ term }) => !exited.includes(term)).map(({ name }) => name)
        return lost.length === 0
      })
      expect(lost).toEqual([])
    })

    // No timer can renew the session while the event loop is blocked.
    testWhere(nodes === 1, 'a notice does not wait for a SASL renewal that is due', () =>
      expectNotice((leader) => leader.die('exception', sessionMs / 2)),
    )

    testWhere(nodes === 1, 'the idle socket outlasts its first SASL session', () =>
      expectNotice((leader) => delay(sessionMs + 1_000).then(() => leader.die('exception'))),
    )
  })
}
