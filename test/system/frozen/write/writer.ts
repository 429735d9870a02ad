/** The library of one release, and what the programs that write with it share. */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Kafka } from 'kafkajs'
import type * as Entities from '../../../../src/entities/index.js'
import type * as Fleets from '../../../../src/fleet/index.js'
import type * as Mandate from '../../../../src/index.js'
import type * as Leases from '../../../../src/leases/index.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { coordinationTopicOf, type Era, type Format, nameOf, stores } from '../frozen-data.js'

export interface WriterSetup {
  readonly version: string
  /** The release's package. */
  readonly folder: string
  readonly era: Era
  readonly brokers: readonly string[]
}

/** Typed as today's library. A call that an old release lacks must stand behind `stores`. */
type Library = typeof Mandate & typeof Fleets & typeof Leases & typeof Entities

export interface Writer {
  readonly version: string
  readonly era: Era
  readonly library: Library
  readonly kafka: Kafka
  /** All that `report` was given. */
  readonly facts: Record<string, string>
  stores(format: Format): boolean
  name(stem: string): string
  client(member: string, options?: Partial<Mandate.ClientOptions>): Mandate.CoordinationClient
  /** Keeps a value that the test cannot know in advance. */
  report(fact: string, value: unknown): void
}

export async function writerOf({ version, folder, era, brokers }: WriterSetup): Promise<Writer> {
  const entries = { roles: '.', fleets: 'fleet', leaseStore: 'leases', methods: 'entities' }
  const modules = (['roles', 'fleets', 'leaseStore', 'methods'] as const)
    .filter((format) => stores(version, format))
    .map((format) => import(pathToFileURL(join(folder, 'dist', entries[format], 'index.js')).href))
  const library: Library = Object.assign({}, ...(await Promise.all(modules)))
  const kafka = kafkaAt(brokers)
  const facts: Record<string, string> = {}
  const name = (stem: string): string => nameOf(version, era, stem)
  const common = { kafka, topic: coordinationTopicOf(era), partitions: 3, leaseMs: 20_000, requestTimeoutMs: 15_000 }
  return {
    ...{ version, era, library, kafka, facts, name },
    stores: (format) => stores(version, format),
    client: (member, options) => new library.CoordinationClient({ ...common, memberId: name(member), ...options }),
    report(fact, value) {
      if (value === undefined) throw new Error(`Release ${version} has no value for '${fact}'`)
      facts[`${era} ${fact}`] = String(value)
    },
  }
}

/** Calls `check` until it neither throws nor returns false. `eventually` needs Vitest, which a program cannot load. */
export async function until<T>(check: () => Promise<T> | T): Promise<T> {
  for (const deadline = performance.now() + 90_000; ; await delay(200)) {
    try {
      const result = await check()
      if (result !== false) return result
      throw new Error(`Still false: ${String(check)}`)
    } catch (error) {
      if (performance.now() > deadline) throw error
    }
  }
}

/** Creates a topic with the records a, b and c, lets `consume` read those, and then appends d and e. */
export async function withInput({ kafka }: Writer, topic: string, consume: () => Promise<unknown>): Promise<void> {
  const [admin, producer] = [kafka.admin(), kafka.producer({ idempotent: true })]
  await Promise.all([admin.connect(), producer.connect()])
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }], waitForLeaders: false })
  await until(() => admin.fetchTopicOffsets(topic))
  const append = (...values: string[]) => producer.send({ topic, messages: values.map((value) => ({ value })) })
  await append('a', 'b', 'c')
  await consume()
  await append('d', 'e')
}

/** Keeps a job or a shard running until the process exits. */
export const forEver = (): Promise<never> => new Promise(() => undefined)
