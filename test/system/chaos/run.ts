/** One run: starts brokers and processes, makes the faults, lets everything recover, and collects the evidence. */

import { cpSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { archiveClasses } from '../../../tools/brokers/class-archive.js'
import { type KafkaCluster, startCluster } from '../../../tools/brokers/cluster.js'
import { chosenKafkaVersion } from '../../../tools/brokers/versions.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { freePorts } from '../../support/free-ports.js'
import { holdsWithin } from '../../support/holds-within.js'
import { followByJava, readByJava } from '../../support/java.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { projectPath } from '../../support/project-root.js'
import { headerText, type RawRecord } from '../../support/raw-log.js'
import { configureTopics, makeTopics } from '../../support/topics.js'
import { buildOlder, lastRelease } from '../interop/older-build.js'
import { pathIn } from '../interop/service.js'
import { type Evidence, entriesOf, type LogRecord, type RunOptions } from './checker/evidence.js'
import { historyOf } from './checker/history.js'
import { servedSince, violationsOf } from './checker/rules.js'
import { unservedWallets } from './checker/wallet-rules.js'
import { saveEvidence } from './evidence-file.js'
import { injectionOf, type Stage } from './faults.js'
import { feed, type Input } from './feed.js'
import { type Journal, openJournal, readJournals } from './journal.js'
import { LogCopy } from './log-copy.js'
import { Pod, type PodOptions } from './pod.js'
import { faultsOf, type Lane, lanesOf } from './schedule.js'
import { hasTransferredAll, hasTransferredSince, orders } from './transfers/orders.js'
import { feedPartitions, feedTopic, transfersIdMs } from './transfers/workload.js'
import { makeWalletTopics, stateSampler } from './wallets/state-topic.js'
import {
  compactedTopics,
  partitionProfiles,
  partitionShards,
  repeatMs,
  walletFleet,
  walletsOf,
  walletTopics,
} from './wallets/workload.js'
import { allTopics, consumingRoles, fleetName, longestLeaseMs, shardCount, streams, topics } from './workload.js'

const recoveryMs = 8 * longestLeaseMs
const restingMs = 3 * longestLeaseMs
const samplePauseMs = 10_000
const stateSegmentMs = 5_000

/** A lane that owes a kind of fault tries it so often after the run's time. */
const spareDecks = 3

const rolesInput: Input = {
  pauseMs: 2_000,
  next: () => consumingRoles.map((topic) => ({ topic, messages: [{ value: 'one' }, { value: 'two' }] })),
}

const brokerSettings = {
  'min.insync.replicas': '2',
  'log.cleaner.backoff.ms': '1000',
  // The checker needs times that no stepped clock has made.
  'log.message.timestamp.type': 'LogAppendTime',
  // Kafka would move leaders outside the schedule, also while the logs are read.
  'auto.leader.rebalance.enable': 'false',
}

const dayMs = String(24 * 3_600_000)
/** The cleaner never touches a segment that has not been rolled. */
const neverCleaned = { 'segment.ms': dayMs, 'max.compaction.lag.ms': dayMs, 'segment.bytes': String(2 ** 30) }
const eagerlyCleaned = {
  'segment.ms': '3000',
  'min.cleanable.dirty.ratio': '0',
  // The time that `LogCopy` has to find a new leader.
  'min.compaction.lag.ms': '10000',
  // Tombstones and markers go while a pod is frozen.
  'delete.retention.ms': '20000',
}

/** Leaves the journals and the evidence in `folder`. */
export async function runChaos(options: RunOptions, folder: string): Promise<void> {
  progress(`starting three brokers of Kafka ${chosenKafkaVersion}`)
  await archiveClasses(chosenKafkaVersion)
  const cluster = await startCluster({
    nodes: 3,
    transactionVersion: options.transactionVersion,
    overrides: brokerSettings,
  })
  try {
    await runOn(cluster, options, folder)
  } finally {
    await cluster.stop()
  }
}

async function runOn(cluster: KafkaCluster, options: RunOptions, folder: string): Promise<void> {
  const { bootstrap } = cluster
  const { leaseMs, hasEagerCleaner, hasOnlyWallets, hasTransfers, hasCalls, placement } = options
  const isByPartition = placement === 'partition'
  const workload = { streams: hasOnlyWallets ? [] : streams, wallets: walletsOf(placement) }
  const kafka = kafkaAt(bootstrap)
  {
    await using preparing = new CoordinationClient({ kafka, leaseMs })
    await preparing.prepareTopic({ fleet: true, timeoutMs: recoveryMs })
  }
  const judged = [topics.coordination, topics.fleet]
  await configureTopics(kafka, judged, hasEagerCleaner ? eagerlyCleaned : neverCleaned)
  // A client reads `delete.retention.ms` once, so this one begins after the change.
  await using client = new CoordinationClient({ kafka, leaseMs })
  await makeWalletTopics(bootstrap, stateSegmentMs, isByPartition ? partitionShards.length : undefined)
  if (!hasOnlyWallets)
    await makeTopics(bootstrap, [
      { topic: topics.events, numPartitions: shardCount },
      { topic: topics.results, numPartitions: cluster.nodes.length },
      ...consumingRoles.map((topic) => ({ topic, numPartitions: 1 })),
    ])
  if (hasTransfers) await makeTopics(bootstrap, [{ topic: feedTopic, numPartitions: feedPartitions }])
  const ofWallets = [...Object.values(walletTopics), ...(hasTransfers ? [feedTopic] : [])]
  await using copy = await LogCopy.of(bootstrap, hasEagerCleaner ? judged : [])
  using follower = isByPartition ? await followByJava(bootstrap, ofWallets) : undefined
  const note = openJournal(folder, 'run')
  if (hasCalls) await prepareRelease()
  const podPorts = await freePorts(3)
  const idMs = hasTransfers ? transfersIdMs : undefined
  const start = async (program: PodOptions['program'], name: string, number = 0): Promise<Pod> => {
    const own = { port: podPorts[number] ?? 0, profile: isByPartition ? partitionProfiles[number] : undefined }
    return new Pod({
      program,
      name,
      folder,
      note,
      leaseMs,
      idMs,
      podPorts,
      hasCalls,
      exitNotice: options.hasCrashes,
      build: hasCalls && name === 'c' ? lastRelease : 'current',
      ...own,
      proxy: await startFrameProxy(bootstrap),
    })
  }
  const walletPod = hasTransfers ? 'transfer-pod' : hasCalls ? 'method-pod' : 'wallet-pod'
  const member = hasOnlyWallets ? walletPod : 'member'
  await using watcher = hasOnlyWallets ? undefined : await start('watcher', 'watcher')
  await using a = await start(member, 'a', 0)
  await using b = await start(member, 'b', 1)
  await using c = await start(member, 'c', 2)
  await using callers = hasTransfers ? undefined : await start('callers', 'callers')
  const stage = {
    cluster,
    kafka,
    client,
    watcher,
    topics: [...judged, ...(hasOnlyWallets ? [] : [topics.events, topics.results]), ...ofWallets],
    hasGroups: hasTransfers || !hasOnlyWallets,
    hasCalls,
    leaseMs,
    members: [a, b, c],
    fleet: new Fleet({ client, name: fleetName }),
    walletFleet: new Fleet({ client, name: walletFleet }),
  }

  const healedAt = await disturb(stage, { ...options, ...workload }, folder, note)
  if (hasEagerCleaner) await trackCleaned(copy, folder, note)

  progress('reading the logs')
  for (const pod of [...stage.members, callers]) pod?.send({ do: 'rest' })
  // The last calls, their repeats and the final reads may each take their full time.
  await callers?.child.next('rested', 4 * repeatMs)
  // A wallet that was hot may have a long backlog if the machine is busy.
  if (hasTransfers) await holdsWithin(3 * recoveryMs, () => hasTransferredAll(bootstrap).catch(() => false))
  const followed = (await follower?.finish()) ?? []
  // Consumers and the watcher may lag. Logs and journals only grow, so a later reading hides no wrong record.
  await holdsWithin(restingMs, async () => {
    const consumed = await readByJava(bootstrap, Object.values(walletTopics))
    const readAt = Date.now()
    const logs = await Promise.all((hasOnlyWallets ? judged : allTopics).map((topic) => copy.read(topic)))
    const evidence = {
      ...options,
      ...workload,
      consumed,
      followed,
      healedAt,
      readAt,
      records: logs.flat().map(logRecordOf),
      journal: readJournals(folder),
    }
    await saveEvidence(folder, evidence)
    return violationsOf(historyOf(evidence)).length === 0
  })
}

/** Resolves with the time at which the last fault ended, once all streams have recovered or have had their time for it. */
async function disturb(
  stage: Stage,
  run: RunOptions & Pick<Evidence, 'streams' | 'wallets'>,
  folder: string,
  note: Journal,
): Promise<number> {
  const { minutes, seed, streams, wallets } = run
  const input = run.hasTransfers ? orders : run.hasOnlyWallets ? undefined : rolesInput
  await using _input = input && feed(stage.kafka, note, input)
  await using _samples = sample(stage.cluster.bootstrap, note)
  const allServed = (since: number): Promise<boolean> => {
    progress('waiting for a write of every stream')
    if (run.hasTransfers)
      return holdsWithin(recoveryMs, () => hasTransferredSince(stage.cluster.bootstrap, since).catch(() => false))
    // The callers visit the wallets in turn, which takes long if they are many and the machine is busy.
    return holdsWithin(run.placement === 'partition' ? 3 * recoveryMs : recoveryMs, () => {
      const journal = readJournals(folder)
      return (
        servedSince(journal, since).size === streams.length && unservedWallets(wallets, journal, since).length === 0
      )
    })
  }
  if (!(await allServed(0)))
    throw new Error(`Some streams or wallets were not served before any fault; see the journals in ${folder}`)
  const seeds = seededRandom(seed)
  const lanes = lanesOf(run).map((lane) => ({ lane, random: seededRandom(seeds() * 2 ** 32) }))
  for (const { lane, random } of lanes) if (lane.isFirst) await runLane(stage, lane, random, note, AbortSignal.abort())
  const over = AbortSignal.timeout(Math.round(minutes * 60_000))
  const others = lanes.filter(({ lane }) => !lane.isFirst)
  await Promise.all(others.map(({ lane, random }) => runLane(stage, lane, random, note, over)))
  const healedAt = Date.now()
  await allServed(healedAt)
  return healedAt
}

async function runLane(
  stage: Stage,
  lane: Lane,
  random: () => number,
  note: Journal,
  over: AbortSignal,
): Promise<void> {
  const owed = new Set(lane.minutes === 0 ? lane.kinds : [])
  let spare = spareDecks * lane.kinds.length
  for (const fault of faultsOf(lane, random)) {
    await delay(fault.afterMs, undefined, owed.has(fault.kind) ? {} : { signal: over }).catch(() => {})
    if (over.aborted && (owed.size === 0 || spare-- === 0)) return
    if (over.aborted && !owed.has(fault.kind)) continue
    const { run, ...target } = injectionOf(stage, fault)
    const entry = { event: 'fault', kind: fault.kind, beganAt: Date.now(), ...target } as const
    progress([fault.kind, ...Object.values(target)].join(': '))
    try {
      await run((found) => Object.assign(entry, found))
      note(entry)
      owed.delete(fault.kind)
    } catch (error) {
      note({ ...entry, failure: String(error) })
      progress(`could not ${fault.kind}: ${error}`)
    }
  }
}

function sample(bootstrap: readonly string[], note: Journal): AsyncDisposable {
  const next = stateSampler(bootstrap)
  const over = new AbortController()
  const sampling = (async () => {
    while (!over.signal.aborted) {
      await next().then(
        (counts) => note({ event: 'sampled', ...counts }),
        (error: unknown) => note({ event: 'logged', message: `the state topic was not sampled: ${error}` }),
      )
      await delay(samplePauseMs, undefined, { signal: over.signal }).catch(() => {})
    }
  })()
  return {
    [Symbol.asyncDispose]: () => {
      over.abort()
      return sampling
    },
  }
}

/** The state topic has no copy, because only Java's consumer judges it. Its samples tell what was removed. */
async function trackCleaned(copy: LogCopy, folder: string, note: Journal): Promise<void> {
  const sampled = entriesOf(readJournals(folder), 'sampled').reduce((sum, { removed }) => sum + removed, 0)
  for (const topic of compactedTopics) {
    note({ event: 'cleaned', topic, removed: topic === walletTopics.state ? sampled : await copy.removedFrom(topic) })
  }
}

function logRecordOf(record: RawRecord): LogRecord {
  return {
    topic: record.topic,
    partition: record.partition,
    offset: Number(record.offset),
    at: Number(record.timestamp),
    key: record.key?.toString('latin1') ?? '',
    value: record.value?.toString('latin1') ?? '',
    termHeader: headerText(record, 'mandate-term'),
    exitedHeader: headerText(record, 'mandate-exited-term'),
    token: `${record.producerId}:${record.producerEpoch}`,
    outcome: record.outcome,
  }
}

function progress(text: string): void {
  console.error(`${process.uptime().toFixed(0).padStart(5)} s  ${text}`)
}

/** Puts today's programs beside the last release, where their imports lead to it. */
async function prepareRelease(): Promise<void> {
  await buildOlder(lastRelease)
  for (const folder of ['test/system/chaos', 'test/support', 'tools']) {
    cpSync(projectPath('build', folder), projectPath('build', pathIn(lastRelease, folder)), {
      recursive: true,
      force: folder.endsWith('chaos'),
    })
  }
}
