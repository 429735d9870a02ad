/** The clients of one test on the secured broker. All that they emit is recorded, and searched for secrets when the test ends. */
import diagnosticsChannel from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { KafkaConfig } from 'kafkajs'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { ClientOptions } from '../../../src/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { traceNames, tracingChannelName } from '../../../src/telemetry/tracing.js'
import { tableOf, unquoted } from '../../project/docs/pages.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import type { Names, Right } from './documented-acls.js'
import { grantOf } from './documented-acls.js'
import { placesOf } from './search.js'
import type { SecuredBroker } from './secured-broker.js'
import { bearer } from './secured-broker.js'

/** `input` has one message. */
export const topics = { input: 'orders', output: 'invoices' } as const

const timeoutMs = 120_000

const channels = {
  diagnostics: tableOf('docs/operations/metrics.md', '## Diagnostics channels').map(([name]) => unquoted(name)),
  // All events of an operation share one object, which gets the result or the error later.
  tracing: traceNames.map((name) => `tracing:${tracingChannelName(name)}:start`),
}

type Outlet = 'log' | 'kafkajs' | 'diagnostics' | 'tracing' | 'errors' | 'health' | 'commands' | 'console'

export class Audit {
  readonly broker: SecuredBroker
  readonly names: Names
  readonly emitted: Record<Outlet, unknown[]> = {
    log: [],
    kafkajs: [],
    diagnostics: [],
    tracing: [],
    errors: [],
    health: [],
    commands: [],
    console: [],
  }

  constructor(broker: SecuredBroker, names: Partial<Names> = {}) {
    this.broker = broker
    this.names = { ...topics, role: freshName('role'), fleet: freshName('fleet'), group: freshName('group'), ...names }
    // These hooks run in reverse order, so the search comes after all clients have closed.
    onTestFinished(() => expect(placesOf(broker.secrets, this.emitted)).toEqual([]))
    for (const outlet of ['diagnostics', 'tracing'] as const) {
      const record = (message: unknown): void => void this.emitted[outlet].push(message)
      for (const name of channels[outlet]) {
        diagnosticsChannel.subscribe(name, record)
        onTestFinished(() => void diagnosticsChannel.unsubscribe(name, record))
      }
    }
  }

  /** Grants the rights, by default to a new user, and returns how that user connects. */
  async userWith(permissions: readonly Right[], user: string = freshName('user')): Promise<KafkaConfig> {
    await this.broker.allow(
      user,
      permissions.map((right) => grantOf(right, this.names)),
    )
    return this.broker.bySasl(bearer(user))
  }

  /** Without `config` it is a super user. */
  client(config?: KafkaConfig, options: Partial<ClientOptions> = {}): CoordinationClient {
    const log = (fields: object, message: string): void => {
      this.emitted.log.push({ fields, message })
      if ('err' in fields) this.emitted.errors.push(fields.err)
    }
    const client = new CoordinationClient({
      kafka: new Kafka({
        brokers: [...this.broker.bootstrap],
        connectionTimeout: timeoutMs,
        logLevel: logLevel.DEBUG,
        logCreator: () => (entry) => this.emitted.kafkajs.push(entry),
        ...config,
      }),
      logger: { debug: log, info: log, warn: log, error: log },
      runtime: unmeasuredRuntime,
      requestTimeoutMs: 30_000,
      topic: this.names.topic,
      // An installer may not look up what shows that the cluster has only one broker.
      replicationFactor: 1,
      ...options,
    })
    onTestFinished(async () => {
      this.emitted.health.push(client, client.health())
      await client.close({ timeoutMs: 1_000 })
    })
    return client
  }

  fleet(client: CoordinationClient, address?: string): Fleet {
    return new Fleet({ client, name: this.names.fleet, placement: 'here', address })
  }

  /** The member `owner`, which has the entity `acme` and responds to requests with its id. */
  async owner(config?: KafkaConfig, options: Partial<ClientOptions> = {}): Promise<Fleet> {
    const fleet = this.fleet(this.client(config, { memberId: 'owner', ...options }), await serve('owner'))
    await fleet.join()
    const handle = await eventually(() => fleet.open('acme'))
    handle.signal.addEventListener('abort', () => void handle.close())
    return fleet
  }

  /** The error with which the call must reject. */
  async failure(call: Promise<unknown>): Promise<unknown> {
    const error = await call.then(
      () => expect.unreachable('the call succeeded'),
      (thrown: unknown) => thrown,
    )
    this.emitted.errors.push(error)
    return error
  }
}

/** The address of a server that responds with `text` until the test ends. */
export async function serve(text: string): Promise<string> {
  const server = createServer((_request, response) => response.end(text)).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
