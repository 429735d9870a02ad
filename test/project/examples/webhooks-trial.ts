/** Pods of `examples/webhooks.mjs`, the endpoints of their customers, and the producer of their events. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Producer } from 'kafkajs'
import { expect, onTestFinished } from 'vitest'
import { connect, type Entities, type EntityDefinition } from '../../../src/entities/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { Program } from '../../support/program.js'
import { makeTopics } from '../../support/topics.js'

/** A customer's events are numbered from 0. `seen` has those of all requests so far, and ends with this one. */
export type Endpoint = (response: ServerResponse, seen: readonly number[]) => unknown

type Status = { delivered: number; givenUp: number; due: number; attempts: number; error?: string }
type Methods = {
  register(state: unknown, url: string): string
  status(state: unknown): Status
  pause(state: unknown): void
  resume(state: unknown): void
}

export const fast: Endpoint = (response) => response.end()
export const slow: Endpoint = (response) => setTimeout(() => response.end(), 1_000)
export const dead: Endpoint = (response) => response.destroy()

export const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

export class WebhooksTrial {
  readonly customers: Map<string, { readonly endpoint: Endpoint; readonly seen: number[]; sent: number }> = new Map()
  readonly #brokers: readonly string[]
  readonly #pausesMs: readonly number[]
  readonly #producer: Producer
  readonly #entities: Entities<unknown, Methods, object>
  readonly #healthPorts = new Map<Program, string>()
  readonly #server = createServer((request, response) => {
    const customer = this.customers.get(String(request.url).slice(1))
    const answer = (body: string): void => {
      customer?.seen.push(Number(body))
      customer?.endpoint(response, customer.seen)
    }
    text(request).then(answer, () => response.destroy())
  })

  constructor(brokers: readonly string[], pausesMs: readonly number[]) {
    const client = new CoordinationClient({ kafka: { brokers: brokers.join() } })
    this.#brokers = brokers
    this.#pausesMs = pausesMs
    this.#producer = kafkaAt(brokers).producer({ idempotent: true })
    this.#entities = connect<EntityDefinition<unknown, Methods, object>>({ client, name: 'webhooks' })
    onTestFinished(async () => {
      this.#server.close().closeAllConnections()
      await Promise.all([client.close(), this.#producer.disconnect()])
    })
  }

  async prepare(): Promise<void> {
    await once(this.#server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }), 'listening')
    await makeTopics(this.#brokers, [
      { topic: 'events', numPartitions: 4 },
      { topic: 'dead-events' },
      { topic: 'bad-events' },
    ])
    await this.#producer.connect()
  }

  async startPod(name: string): Promise<Program> {
    const variables = { POD_NAME: name, PORT: '0', PAUSES_MS: this.#pausesMs.join() }
    const pod = new Program('examples/webhooks.mjs', this.#brokers, [], variables)
    onTestFinished(() => pod.end())
    const [, port = ''] = await pod.line(/^Health on port (\d+)$/)
    this.#healthPorts.set(pod, port)
    return pod
  }

  async expectHealthy(pods: readonly Program[]): Promise<void> {
    for (const pod of pods) {
      const health = await (await fetch(`http://127.0.0.1:${this.#healthPorts.get(pod)}`)).text()
      expect(JSON.parse(health), health).toMatchObject({ isHealthy: true })
    }
  }

  /** Returns the names of the new customers. */
  async register(kind: string, endpoint: Endpoint, count = 1): Promise<readonly string[]> {
    const names = range(count).map((index) => `${kind}-${index}`)
    const { port } = this.#server.address() as AddressInfo
    for (const name of names) this.customers.set(name, { endpoint, seen: [], sent: 0 })
    await Promise.all(names.map((name) => this.#entities.get(name).register(`http://127.0.0.1:${port}/${name}`)))
    return names
  }

  /** Writes `count` further events for each of the customers. */
  async send(names: readonly string[], count: number): Promise<void> {
    const messages = names.flatMap((key) => {
      const customer = this.customers.get(key)
      return customer === undefined ? [] : range(count).map(() => ({ key, value: String(customer.sent++) }))
    })
    await this.#producer.send({ topic: 'events', messages })
  }

  seenBy(name: string): readonly number[] {
    return this.customers.get(name)?.seen ?? []
  }

  call(name: string, method: 'pause' | 'resume'): Promise<void> {
    return this.#entities.get(name)[method]()
  }

  status(name: string): Promise<Status> {
    return this.#entities.get(name).status()
  }
}
