/**
 * The harness for clients in the test's process on brokers behind sockets. The brokers come from
 * `kafka-suites.ts`, and members in processes of their own from `live-member.ts`.
 */
import type { Admin, Kafka, KafkaConfig } from 'kafkajs'
import { afterAll, afterEach, beforeAll } from 'vitest'
import { type ClientOptions, CoordinationClient } from '../../src/index.js'
import type { SharedCluster } from '../config/shared-brokers.js'
import { kafkaAt } from './kafkajs.js'
import { warningsTo } from './logger.js'

/** A record that a client reported, by its offset. */
interface RecordReport {
  readonly event: 'foreign-record' | 'unreadable-record'
  readonly offset: bigint
  readonly role: string | undefined
}

export interface WatchedLiveClient {
  readonly client: CoordinationClient
  readonly reports: readonly RecordReport[]
  readonly warnings: readonly string[]
}

/** Clients with common options that are closed together. */
export class LiveClients implements AsyncDisposable {
  readonly kafka: Kafka
  readonly #defaults: Partial<ClientOptions>
  readonly #clients: CoordinationClient[] = []

  constructor(bootstrap: readonly string[], defaults: Partial<ClientOptions> = {}, config?: Partial<KafkaConfig>) {
    this.kafka = kafkaAt(bootstrap, config)
    this.#defaults = defaults
  }

  newClient(options: Partial<ClientOptions> = {}): CoordinationClient {
    const client = new CoordinationClient({ kafka: this.kafka, ...this.#defaults, ...options })
    this.#clients.push(client)
    return client
  }

  /** A client whose warnings are recorded. */
  watched(memberId: string, options: Partial<ClientOptions> = {}): WatchedLiveClient {
    const reports: RecordReport[] = []
    const warnings: string[] = []
    const recording = warningsTo(warnings)
    const warn = (fields: object, message: string): void => {
      recording.warn(fields, message)
      const { event, offset, role } = fields as { event?: RecordReport['event']; offset?: string; role?: string }
      if (event !== undefined && offset !== undefined) reports.push({ event, offset: BigInt(offset), role })
    }
    return { client: this.newClient({ memberId, logger: { ...recording, warn }, ...options }), reports, warnings }
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/** Gives a suite a function that makes clients. They are closed after each test, or by the hook that is passed. */
export function useLiveClients(
  cluster: () => SharedCluster,
  closeAfter: (close: () => Promise<void>) => void = afterEach,
): LiveClients['newClient'] {
  let clients: LiveClients | undefined
  closeAfter(async () => await clients?.close())
  return (options) => {
    clients ??= new LiveClients(cluster().bootstrap)
    return clients.newClient(options)
  }
}

/** Gives a suite a connected admin, for use within hooks and tests. */
export function useAdmin(cluster: () => SharedCluster): () => Admin {
  let admin: Admin | undefined
  beforeAll(async () => {
    admin = kafkaAt(cluster().bootstrap).admin()
    await admin.connect()
  })
  afterAll(async () => await admin?.disconnect())
  return () => {
    if (admin === undefined) throw new Error('admin() is returned within hooks and tests only')
    return admin
  }
}
