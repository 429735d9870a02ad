/** Credentials that change, or are refused for a while, under running members: the role keeps its contenders. */
import diagnosticsChannel from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import { type CoordinationClient, diagnosticChannelName, type Leadership } from '../../../src/index.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { useLiveClients } from '../../support/live.js'

const sessionMs = 3_000
const timing = { leaseMs: 3_000, renewIntervalMs: 1_000, staggerMs: 500 }

const withSessions = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { u1: 'p', u2: 'p' },
  overrides: { 'listener.name.sasl.plain.connections.max.reauth.ms': `${sessionMs}` },
} as const

describeWithOwnKafka('log-in', withSessions, (cluster) => {
  const newClient = useLiveClients(cluster)

  /** A client that logs in with whatever `credentials` holds at that moment. */
  function clientWith(credentials: { username: string; password: string }, memberId: string): CoordinationClient {
    const sasl = {
      mechanism: 'plain' as const,
      get username() {
        return credentials.username
      },
      get password() {
        return credentials.password
      },
    }
    const kafka = kafkaAt([`127.0.0.1:${cluster().nodes[0]?.saslPort}`], { sasl })
    return newClient({ kafka, memberId, ...timing })
  }

  /** Resolves once the term was renewed so many times from now on. */
  function renewals(leadership: Leadership, count: number): Promise<void> {
    const channel = diagnosticsChannel.channel(diagnosticChannelName('renewed'))
    return new Promise((resolve, reject) => {
      let left = count
      const onRenewed = (message: unknown): void => {
        if ((message as { token: string }).token !== String(leadership.token)) return
        left -= 1
        if (left === 0) settle(resolve)
      }
      const onLost = (): void => settle(() => reject(leadership.signal.reason))
      const settle = (finish: () => void): void => {
        channel.unsubscribe(onRenewed)
        leadership.signal.removeEventListener('abort', onLost)
        finish()
      }
      channel.subscribe(onRenewed)
      leadership.signal.addEventListener('abort', onLost)
    })
  }

  test('the leader keeps its term when its SASL user changes', async () => {
    const credentials = { username: 'u1', password: 'p' }
    const terms = await clientWith(credentials, 'one').lead(freshName('role'), async (leadership) => {
      credentials.username = 'u2'
      // By then every session of u1 has ended.
      await renewals(leadership, (2 * sessionMs) / timing.renewIntervalMs)
      return leadership.term
    })
    expect(terms).toBeDefined()
  })

  test('members lead again after their credentials were refused for longer than a lease', async () => {
    const credentials = { username: 'u1', password: 'p' }
    const role = freshName('role')
    const members = ['one', 'two'].map((memberId) => clientWith(credentials, memberId))
    const done = new AbortController()
    const terms: bigint[] = []
    await Promise.all(
      members.map((client) =>
        client.lead(
          role,
          async (leadership) => {
            terms.push(leadership.term)
            if (terms.length > 1) return done.abort()
            credentials.password = 'not yet known'
            await new Promise((resolve) => leadership.signal.addEventListener('abort', resolve, { once: true }))
            credentials.password = 'p'
          },
          { signal: done.signal },
        ),
      ),
    )
    expect(terms).toHaveLength(2)
  })

  test('lead rejects with UNAUTHORIZED if the first log-in is refused', async () => {
    const client = clientWith({ username: 'u1', password: 'wrong' }, 'one')
    await expect(client.lead(freshName('role'), async () => undefined)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })
})
