/** Pods with the settings of `examples/kubernetes/fleet.yaml`, each of which needs 30 s to read its share of the state. */
import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { keyPartition } from '../../../src/format/partition.js'
import { gracefulShutdown, type ShutdownResult } from '../../../src/index.js'
import { rolloutOf } from '../../project/examples/kubernetes/manifests.js'
import { clock, pause, useCluster, withDelays } from '../../support/memory.js'
import type { Pod } from '../durable/wallets.js'
import { partitionPod } from './pods.js'
import { SlowLink, storeRecords } from './slow-link.js'

useCluster(withDelays)

const { replicas, minReadyMs, preStopMs, stopMs, leaseMs } = rolloutOf('fleet')
const partitions = 32
const partitionMs = 30_000 / (partitions / replicas)
const candidates = Array.from({ length: 400 }, (_, index) => `e${index}`)
const names = Array.from(
  { length: partitions },
  (_, partition) => candidates.find((name) => keyPartition(Buffer.from(name), partitions) === partition) ?? '',
)

interface ServicePod extends Pod {
  readonly link: SlowLink
  stop(): Promise<ShutdownResult>
}

class Service {
  readonly #pods = new Map<string, ServicePod>()
  readonly #observer = partitionPod('observer', { partitions }).fleet

  static async start(): Promise<Service> {
    const service = new Service()
    for (let index = 0; index < replicas; index++) await clock.settle(service.add(`old${index}`, 'v1', 0))
    storeRecords(partitions)
    await clock.advance(5_000)
    for (const { link } of service.#pods.values()) link.partitionMs = partitionMs
    return service
  }

  async add(id: string, version: string, ms = partitionMs): Promise<void> {
    const link = new SlowLink(ms)
    const pod = partitionPod(id, { partitions, cacheBytes: 0, client: { kafka: link, leaseMs }, fleet: { version } })
    const stop = gracefulShutdown({ client: pod.client, server: createServer(), timeoutMs: stopMs, signals: [] })
    this.#pods.set(id, { ...pod, link, stop })
    await pod.fleet.join()
  }

  pod(id: string): ServicePod {
    const pod = this.#pods.get(id)
    if (pod === undefined) throw new Error(`No pod is named '${id}'`)
    return pod
  }

  /** Kubernetes starts the next pod as soon as it has told an old one to stop. */
  async roll(version: string, startMs: number, order: readonly number[]): Promise<void> {
    const stops: Promise<ShutdownResult>[] = []
    for (const index of order) {
      await pause(startMs)
      await this.add(`new${index}`, version)
      await pause(minReadyMs)
      stops.push(pause(preStopMs).then(() => this.pod(`old${index}`).stop()))
    }
    for (const { isClean } of await Promise.all(stops)) expect(isClean).toBe(true)
  }

  async owners(): Promise<readonly (string | undefined)[]> {
    const { entities } = await clock.settle(this.#observer.entities())
    return names.map((_, partition) => entities.find(({ entity }) => entity === `/@state/${partition}`)?.owner)
  }

  /** The partitions that were owned and unread at some time. Each has an open handle, so that its handoff takes a second. */
  async unreadDuring(work: Promise<unknown>): Promise<readonly string[]> {
    const unread = new Set<string>()
    const holders = new Map<number, string>()
    const state = { isOver: false }
    const ended = work.then(() => pause(5_000))
    void Promise.allSettled([ended]).then(() => Object.assign(state, { isOver: true }))
    while (!state.isOver) {
      for (const [partition, owner] of (await this.owners()).entries()) {
        if (owner === undefined) continue
        const { link, fleet } = this.pod(owner)
        if (link.unread.has(partition)) unread.add(`${partition} on ${owner}`)
        if (holders.get(partition) !== owner) fleet.open(names[partition] ?? '').catch(() => holders.delete(partition))
        holders.set(partition, owner)
      }
      await clock.advance(250)
    }
    await ended
    return [...unread]
  }
}

test.each([
  // A pod joins during a handoff.
  { version: 'v2', startMs: 2_000, order: [0, 1, 2] },
  { version: 'v1', startMs: 7_000, order: [2, 1, 0] },
])(
  'no partition is owned and unread in a deploy of $version whose pods start in $startMs ms',
  async ({ version, startMs, order }) => {
    const service = await Service.start()
    expect(await service.unreadDuring(service.roll(version, startMs, order))).toEqual([])
    expect(new Set(await service.owners())).toEqual(new Set(order.map((index) => `new${index}`)))
  },
  120_000,
)
