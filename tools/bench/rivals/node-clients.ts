/** The Kafka clients for Node.js that are not among the project's own packages. */
import { missingPackages, requireRival } from './packages.js'

/** The root's type check runs without these packages, so here are the parts that the benchmark uses. */
export interface Platformatic {
  Producer: new (
    options: object,
  ) => {
    beginTransaction(): Promise<{
      send(options: object): Promise<unknown>
      addConsumer(consumer: object): Promise<void>
      addOffset(message: unknown): Promise<void>
      commit(): Promise<void>
    }>
    close(): Promise<void>
  }
  Consumer: new (
    options: object,
  ) => {
    findGroupCoordinator(): Promise<number>
    consume(options: object): Promise<AsyncIterable<{ readonly messages: readonly Valued[] }>>
    close(force: boolean): Promise<void>
  }
}

export interface Valued {
  readonly value: Buffer | null
}

type Done<T = unknown> = (error: Error | null | undefined, result: T) => void

interface ConfluentClient {
  connect(options: object, done: Done): void
  disconnect(done: Done): void
}

/** The API with callbacks. The one with promises lies on top of it, and cannot assign partitions. */
export interface Confluent {
  Producer: new (
    config: object,
  ) => ConfluentClient & {
    initTransactions(timeoutMs: number, done: Done): void
    beginTransaction(done: Done): void
    produce(topic: string, partition: number | null, value: Buffer | null): void
    sendOffsetsToTransaction(offsets: readonly object[], consumer: object, timeoutMs: number, done: Done): void
    commitTransaction(timeoutMs: number, done: Done): void
  }
  KafkaConsumer: new (
    config: object,
  ) => ConfluentClient & {
    assign(partitions: readonly object[]): void
    consume(count: number, done: Done<readonly Valued[]>): void
  }
}

export interface NodeClient<Api> {
  readonly name: string
  missing(): string | undefined
  load(): Api
}

function nodeClient<Api>(name: string, missing: (load: () => Api) => string | undefined): NodeClient<Api> {
  const load = (): Api => requireRival(name)
  return { name, load, missing: () => missingPackages() ?? missing(load) }
}

/** It also loads on versions that it does not support. */
export const platformatic: NodeClient<Platformatic> = nodeClient('@platformatic/kafka', () => {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
  return major > 22 || (major === 22 && minor >= 22) ? undefined : 'it needs Node.js 22.22 or newer'
})

export const confluent: NodeClient<Confluent> = nodeClient('@confluentinc/kafka-javascript', (load) => {
  try {
    load()
    return undefined
  } catch (error) {
    const advice = 'see "Other Kafka clients" in tools/bench/README.md'
    return `it needs its addon for this Node.js; ${advice} (${String(error).split('\n')[0]})`
  }
})

/** A call of Confluent's client as a promise. */
export function called<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, result) => (error ? reject(error) : resolve(result))))
}
