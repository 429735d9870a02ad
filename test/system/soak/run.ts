/** One soak: starts a broker and pods, replaces a pod and takes a sample in each round, and checks the shards' output. */
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Kafka, Partitioners } from 'kafkajs'
import { CoordinationClient } from '../../../src/index.js'
import { startCluster } from '../../../tools/brokers/cluster.js'
import { isKafkaBefore } from '../../../tools/brokers/versions.js'
import { holdsWithin } from '../../support/holds-within.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { configureTopics, makeTopics } from '../../support/topics.js'
import type { Sample } from './judge.js'
import { Pods } from './pods.js'
import { brokerSettings, ownTopics, partitions, roundMs, stepMs, topicSettings, topics } from './workload.js'

export interface Outcome {
  readonly faults: readonly string[]
  readonly complaints: ReadonlyMap<string, number>
}

const startTimeoutMs = 120_000

export const samplesFile = (folder: string): string => join(folder, 'samples.jsonl')

/** Writes the samples and the pods' log to `folder` as it goes. */
export async function runSoak(seconds: number, folder: string): Promise<Outcome> {
  const data = mkdtempSync(join(tmpdir(), 'mandate-soak-'))
  process.once('exit', () => rmSync(data, { recursive: true, force: true, maxRetries: 3 }))
  const overrides = { ...brokerSettings, 'log.dirs': data }
  const cluster = await startCluster({ nodes: 1, transactionVersion: isKafkaBefore('4.0') ? 0 : 2, overrides })
  try {
    const { bootstrap } = cluster
    const kafka = kafkaAt(bootstrap)
    await prepareTopics(kafka, bootstrap)
    await using pods = new Pods(bootstrap, join(folder, 'pods.log'))
    await pods.start()
    const over = new AbortController()
    const feeding = feed(kafka, over.signal)
    await runRounds(pods, bootstrap, data, seconds, folder).finally(() => over.abort())
    const wrongCopies = await checkCopies(bootstrap, await feeding)
    await pods.endAll()
    return { faults: [...pods.faults, ...wrongCopies], complaints: pods.complaints }
  } finally {
    await cluster.stop()
  }
}

async function prepareTopics(kafka: Kafka, bootstrap: readonly string[]): Promise<void> {
  await using client = new CoordinationClient({ kafka, topic: topics.coordination, partitions })
  const options = { fleet: true, notes: true, durable: ['orders'], statePartitions: partitions }
  await client.prepareTopic({ ...options, timeoutMs: startTimeoutMs })
  const own = ownTopics.map((name) => topics[name])
  await configureTopics(kafka, own, topicSettings)
  const others = [topics.input, topics.output, topics.events].map((topic) => ({ topic, numPartitions: partitions }))
  await makeTopics(bootstrap, others)
}

async function runRounds(
  pods: Pods,
  bootstrap: readonly string[],
  data: string,
  seconds: number,
  folder: string,
): Promise<void> {
  const beganAt = performance.now()
  const elapsed = (): number => Math.round((performance.now() - beganAt) / 1_000)
  while (elapsed() < seconds) {
    const round = delay(roundMs)
    const start = await pods.start()
    await pods.endSurplus()
    // By the end of the round the ended pod is evicted, so each sample meets the same situation.
    await round
    const sizes = ownTopics.map(async (name) => {
      const size = { bytes: bytesOnDisk(data, topics[name]), keys: await countKeys(bootstrap, topics[name]) }
      return [name, size] as const
    })
    const stored = Object.fromEntries(await Promise.all(sizes)) as Sample['topics']
    const sample: Sample = { seconds: elapsed(), start, topics: stored, ...(await pods.sample()) }
    appendFileSync(samplesFile(folder), `${JSON.stringify(sample)}\n`)
    console.error(progressOf(sample, pods.faults.length))
  }
}

function progressOf({ seconds, holding, start, topics }: Sample, faults: number): string {
  const kB = (bytes: number): string => `${Math.round(bytes / 1_000)} kB`
  const sizes = ownTopics.map((name) => `${name} ${kB(topics[name].bytes)}/${topics[name].keys}`).join(', ')
  return `${String(seconds).padStart(5)} s  heap ${kB(holding.heap)}, start ${start.ms} ms/${kB(start.bytes)}, ${sizes} keys, ${faults} faults`
}

/** The cleaner may remove a segment between the listing and the look at its size. */
function bytesOnDisk(data: string, topic: string): number {
  return readdirSync(data)
    .filter((name) => name.replace(/-\d+$/, '') === topic)
    .flatMap((partition) => readdirSync(join(data, partition)).map((file) => join(data, partition, file)))
    .filter((path) => path.endsWith('.log'))
    .reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
}

/** The keys that compaction will never remove. One row too many for each pod shows here long before it shows in bytes. */
async function countKeys(bootstrap: readonly string[], topic: string): Promise<number> {
  const read = (): ReturnType<typeof readCommittedLog> => readCommittedLog(bootstrap, topic)
  const keys = new Set<string>()
  // One read that a stalled broker fails must not end a long run.
  for (const { partition, key, value, outcome } of await read().catch(read)) {
    if (outcome === 'aborted' || outcome === 'open') continue
    const name = `${partition} ${key?.toString('latin1')}`
    if (value === null) keys.delete(name)
    else keys.add(name)
  }
  return keys.size
}

/** Resolves with the errors. The input is taken from the log later, so a lost or doubled message does no harm. */
async function feed(kafka: Kafka, over: AbortSignal): Promise<readonly string[]> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const errors: string[] = []
  for (let step = 0; !over.aborted; step++) {
    const messages = Array.from({ length: partitions }, (_, partition) => ({
      partition,
      value: `${step}/${partition}`,
    }))
    await producer
      .connect()
      .then(() => producer.send({ topic: topics.input, messages }))
      .catch((error: unknown) => errors.push(`no input was written: ${error}`))
    await delay(stepMs)
  }
  await producer.disconnect()
  return errors
}

/** The shards must have copied each message once, through all changes of owner. */
async function checkCopies(bootstrap: readonly string[], feedErrors: readonly string[]): Promise<readonly string[]> {
  const valuesOf = async (topic: string): Promise<readonly string[]> =>
    (await readCommittedLog(bootstrap, topic))
      .filter(({ outcome }) => outcome === 'committed' || outcome === 'plain')
      .map(({ value }) => String(value))
      .sort()
  const input = await valuesOf(topics.input)
  let output: readonly string[] = []
  await holdsWithin(startTimeoutMs, async () => {
    output = await valuesOf(topics.output)
    return output.length >= input.length
  })
  const isCopy = output.join() === input.join()
  return isCopy ? feedErrors : [...feedErrors, `shards: ${output.length} outputs are no copy of ${input.length} inputs`]
}
