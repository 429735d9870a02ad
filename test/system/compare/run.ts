/** Runs one draw on one build, and measures what its user gets. */
import type { MemoryCluster } from '../../../src/testing/index.js'
import type { Build } from './builds.js'
import { type Draw, luckOf } from './draw.js'
import type { Measures } from './judge.js'
import { Outside } from './outside.js'
import { Service } from './service.js'
import { disturb } from './troubles.js'
import { type Item, stepMsOf, workOf } from './work.js'
import { World, warmUpMs } from './world.js'

export interface Seeds {
  /** Decides which calls are slow or fail, and when the troubles begin. Both builds of a pair get the same. */
  readonly luck: number
  /** Decides names, latencies and the library's jitter. Each run gets its own. */
  readonly noise: number
}

const tickMs = 1_000
const maxRequests = 15_000
/** A process that has held a share for less time is only part of a move. */
const crowdedTicks = 10
const outputs = ['results', 'dead-letters']

export async function run(build: Build, draw: Draw, seeds: Seeds, print?: (line: string) => void): Promise<Measures> {
  const work = workOf(draw)
  const world = new World(build, draw, seeds.noise, print)
  const { clock, cluster } = world
  const outside = new Outside(draw, work, clock, seeds.luck)
  const service = new Service(world, { draw, build, outside })
  cluster.createTopic('items', { partitions: draw.partitions })
  cluster.createTopic('dead-letters')
  cluster.createTopic('results', { configs: { 'cleanup.policy': 'compact' } })
  const traffic = watchTraffic(cluster)
  void service.startAll()
  await clock.advance(warmUpMs - tickMs / 2)

  /** Infinite while a trouble lasts, or is still to come. */
  let calmSinceMs = Number.POSITIVE_INFINITY
  void (async () => {
    for (const [index, trouble] of [draw.trouble, draw.secondTrouble].entries()) {
      if (trouble === 'none') continue
      await world.sleep(tickMs + 0.3 * work.idealMs * luckOf(seeds.luck, `trouble ${index}`) ** 2)
      world.tell(`== ${trouble} begins`)
      await disturb(trouble, { world, service, outside })
      world.tell(`== ${trouble} has ended`)
    }
    calmSinceMs = world.nowMs
  })()

  // After the troubles and the last arrival, a run may go on for `patienceMs`, and for `stuckMs` without progress.
  const patienceMs = 2 * work.idealMs + 150_000 + 12 * stepMsOf(draw, 1)
  const stuckMs = 100_000 + 2 * stepMsOf(draw, Math.min(work.items.length, 5_000, 3 * work.pageSize))
  const results = new Results(cluster, outside)
  const shares: number[] = []
  let unhealthyS = 0
  let progress = { count: 0, atMs: 0 }
  let endMs: number | undefined
  while (endMs === undefined) {
    append(cluster, draw, outside.arriveUntil(world.nowMs + tickMs), clock.wallNow())
    await clock.advance(tickMs)
    results.trackTick(world.nowMs)
    const running = service.replicas.filter(({ process }) => process.isRunning)
    const bad = running.flatMap(({ reporters }) => reporters.map((one) => one.health())).filter((one) => !one.isHealthy)
    if (bad.length > 0 && unhealthyS++ % 10 === 0) world.tell(`Health is bad: ${JSON.stringify(bad.at(-1))}`)
    const holders = [...outside.holders.values()]
    shares.push(Math.max(0, ...running.map((pod) => holders.filter((one) => one === pod).length)) / work.lanes)
    if (outside.reached.size > progress.count) progress = { count: outside.reached.size, atMs: world.nowMs }
    const restMs = Math.max(calmSinceMs, work.items.at(-1)?.dueMs ?? 0)
    const isDone = world.nowMs > calmSinceMs + 25_000 && results.isComplete(draw)
    if (isDone || traffic.requests > maxRequests || world.nowMs > restMs + patienceMs) endMs = world.nowMs
    else if (world.nowMs > Math.max(restMs, progress.atMs) + stuckMs) endMs = restMs + patienceMs
  }

  const hasShares = draw.feature === 'shards' || draw.feature === 'entities'
  const held = shares.slice(crowdedTicks).map((_, index) => Math.min(...shares.slice(index, index + crowdedTicks)))
  return {
    ...results.measures(draw, endMs),
    errors: service.errors,
    unhealthyS,
    largestShare: hasShares ? Math.max(0, ...held) : 0,
    requestsPerS: (1_000 * traffic.requests) / clock.monotonicNow(),
    storedBytes: storedBytesOf(cluster, traffic.topics),
  }
}

function append(cluster: MemoryCluster, { partitions }: Draw, items: readonly Item[], wallMs: number): void {
  const [value, timestamp] = [Buffer.from('item'), BigInt(Math.floor(wallMs))]
  for (let partition = 0; partition < partitions && items.length > 0; partition++) {
    const records = items
      .filter(({ lane }) => lane % partitions === partition)
      .map(({ id }) => ({ key: Buffer.from(String(id)), value, headers: [], timestamp }))
    while (records.length > 0) cluster.append('items', partition, { records: records.splice(0, 500) })
  }
}

function watchTraffic(cluster: MemoryCluster) {
  const traffic = { requests: 0, topics: new Set<string>() }
  const when: NonNullable<Parameters<MemoryCluster['rule']>[0]['when']> = ({ request }) => {
    traffic.requests += 1
    if (request.api === 'CreateTopics') traffic.topics.add(request.topic)
    return false
  }
  cluster.rule({ when }, { do: 'drop' })
  return traffic
}

/** What compaction would leave of the topics that the library has created. */
function storedBytesOf(cluster: MemoryCluster, topics: ReadonlySet<string>): number {
  const sizes = new Map<string, number>()
  for (const { topic, partition, key, value } of [...topics].flatMap((topic) => cluster.committed(topic))) {
    sizes.set(
      `${topic} ${partition} ${key?.toString('latin1')}`,
      value === null ? 0 : value.length + (key?.length ?? 0),
    )
  }
  return [...sizes.values()].reduce((all, size) => all + size, 0)
}

/** The committed results and dead letters, read from the logs. */
class Results {
  readonly #cluster: MemoryCluster
  readonly #outside: Outside
  /** Each tick at which a consumer could read further, with the end of each output. */
  readonly #ticks: { readonly atMs: number; readonly ends: readonly bigint[] }[] = []
  /** The last verdict of `isComplete`, and how many ticks it has seen. */
  #verdict = { ticks: -1, isComplete: false }

  constructor(cluster: MemoryCluster, outside: Outside) {
    this.#cluster = cluster
    this.#outside = outside
  }

  trackTick(atMs: number): void {
    const ends = outputs.map((topic) => this.#cluster.position(topic, 0).lastStableOffset)
    if (String(ends) !== String(this.#ticks.at(-1)?.ends)) this.#ticks.push({ atMs, ends })
  }

  isComplete(draw: Draw): boolean {
    if (this.#outside.reached.size < this.#outside.work.items.length) return false
    const ticks = this.#ticks.length
    if (ticks !== this.#verdict.ticks) this.#verdict = { ticks, isComplete: this.#count(draw).open.length === 0 }
    return this.#verdict.isComplete
  }

  measures(draw: Draw, endMs: number): Pick<Measures, 'lost' | 'doubled' | 'finishS' | 'delayS'> {
    const { items } = this.#outside.work
    const { doneAtMs, doubled, lost, open } = this.#count(draw)
    // A run that has not finished is taken to go on at its mean rate.
    const doneShare = Math.max(0.01, 1 - open.length / items.length)
    const finishMs = open.length > 0 ? endMs / doneShare : Math.max(0, ...doneAtMs.values())
    const delaysMs = items.map(({ id, dueMs }) => (doneAtMs.get(id) ?? dueMs) - dueMs)
    const delayMs = Math.max(...delaysMs, finishMs - (open[0]?.dueMs ?? finishMs))
    return { lost, doubled, finishS: finishMs / 1_000, delayS: delayMs / 1_000 }
  }

  /** An item without a result is lost if it was dropped, or a later one of its lane has a result. Otherwise it is open. */
  #count(draw: Draw) {
    const { work, refused, reached, dropped } = this.#outside
    const doneAtMs = new Map<number, number>()
    const lastOfLane = new Map<number, number>()
    let doubled = 0
    for (const [index, topic] of outputs.entries()) {
      let tick = 0
      for (const { key, offset } of this.#cluster.committed(topic)) {
        const id = Number(String(key))
        while ((this.#ticks[tick]?.ends[index] ?? offset + 1n) <= offset) tick += 1
        if (doneAtMs.has(id)) doubled += 1
        else doneAtMs.set(id, this.#ticks[tick]?.atMs ?? Number.NaN)
        lastOfLane.set(id % work.lanes, Math.max(id, lastOfLane.get(id % work.lanes) ?? 0))
      }
    }
    const isSkipped = (id: number) => draw.habit === 'skips' && refused.has(id) && reached.has(id)
    const missing = work.items.filter(({ id }) => !doneAtMs.has(id) && !isSkipped(id))
    const open = missing.filter(({ id, lane }) => id > (lastOfLane.get(lane) ?? -1) && !dropped.has(id))
    return { doneAtMs, doubled, lost: missing.length - open.length, open }
  }
}
