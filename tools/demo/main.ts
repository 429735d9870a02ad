/**
 * `npm run demo`: three processes compete for one role, and the log proves at the end that none wrote after its term.
 *
 * It runs on a dev broker of its own, which needs nothing but Node; on the cluster that KAFKA_BROKERS or KAFKA_BOOTSTRAP_SERVERS names,
 * where it uses names of its own and removes its topics; or with `--kafka` on a real one-node Kafka that it starts. Exit code 0 only
 * if everything held. Whatever happens, it ends the processes and the broker that it started.
 * `--verbose` adds times, process ids, tokens and the protocol's names.
 */
import { randomBytes } from 'node:crypto'
import { parseArgs } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from '../../src/index.js'
import { startDevBroker } from '../../src/testing/index.js'
import { readCommittedLog } from '../../test/support/raw-log.js'
import { makeTopics } from '../../test/support/topics.js'
import { kafkaArtifacts } from '../brokers/artifacts.js'
import { type KafkaCluster, startCluster } from '../brokers/cluster.js'
import { brokersAvailability, namedBrokers } from '../brokers/requirements.js'
import { chosenKafkaVersion } from '../brokers/versions.js'
import { Cast } from './cast.js'
import { check, type Run } from './checker.js'
import { narratorOf } from './narrator.js'
import { play } from './story.js'

const leaseMs = 3_000
const commandPartitions = 2

interface Names {
  readonly role: string
  readonly coordinationTopic: string
  readonly commandsTopic: string
}

const { startsKafka, isVerbose } = readArguments()
const { tell, detail } = narratorOf(isVerbose)

/** Names on a broker that is the demo's alone. */
const ownNames: Names = { role: 'controller', coordinationTopic: '__coordination_state', commandsTopic: 'commands' }

/** Runs the demo; returns whether everything held. Rejects with the signal's reason when it aborts. */
async function demo(signal: AbortSignal): Promise<boolean> {
  if (startsKafka) return await onOwnKafka(signal)
  const named = namedBrokers()
  return named === undefined ? await onDevBroker(signal) : await onNamedKafka(named, signal)
}

async function onDevBroker(signal: AbortSignal): Promise<boolean> {
  await using devBroker = await startDevBroker()
  tell(`A Kafka in memory, mandate's dev broker, answers on ${devBroker.bootstrap.join(', ')}.`)
  tell('For real Kafka, run: npm run demo -- --kafka')
  return await onKafka(devBroker.bootstrap, ownNames, signal)
}

async function onNamedKafka(named: readonly string[], signal: AbortSignal): Promise<boolean> {
  tell(`The environment names a Kafka: ${named.join(', ')}`)
  const suffix = randomBytes(4).toString('hex')
  const names = {
    role: `controller-${suffix}`,
    coordinationTopic: `mandate-demo-${suffix}`,
    commandsTopic: `commands-${suffix}`,
  }
  try {
    return await onKafka(named, names, signal)
  } finally {
    await removeTopics(named, [names.coordinationTopic, names.commandsTopic])
  }
}

async function onOwnKafka(signal: AbortSignal): Promise<boolean> {
  const availability = brokersAvailability()
  if (!availability.available) {
    throw new Error(`No Kafka can be started: ${availability.missing}. Leave --kafka out for a dev broker.`)
  }
  tell(`Kafka ${chosenKafkaVersion} starts on this machine, with one broker. The first run downloads it.`)
  await kafkaArtifacts(chosenKafkaVersion)
  const starting = startCluster({ nodes: 1, transactionVersion: 2 })
  let cluster: KafkaCluster | undefined
  try {
    cluster = await orAborted(starting, signal)
    tell(`Kafka answers on ${cluster.bootstrap.join(', ')}.`)
    return await onKafka(cluster.bootstrap, ownNames, signal)
  } finally {
    cluster ??= await starting.catch(() => undefined)
    await cluster?.stop()
  }
}

async function onKafka(bootstrap: readonly string[], names: Names, signal: AbortSignal): Promise<boolean> {
  const { role, coordinationTopic, commandsTopic } = names
  const kafka = observerOf(bootstrap)
  await makeTopics(bootstrap, [{ topic: commandsTopic, numPartitions: commandPartitions }])
  const observer = new CoordinationClient({ kafka, memberId: 'observer', topic: coordinationTopic })
  const cast = new Cast(
    ['node-1', 'node-2', 'node-3'].map((memberId) => ({ memberId, brokers: bootstrap, ...names })),
    signal,
  )
  try {
    const memberNames = cast.members.map(({ name }) => name).join(', ')
    const pids = cast.members.map(({ pid }) => pid).join(', ')
    tell('')
    tell(`The processes ${memberNames} compete for the role '${role}'.`)
    detail(`pids ${pids}`)
    tell(`Whichever leads keeps writing to the topic '${commandsTopic}'.`)
    tell('')
    const stage = { cast, observer, role, commandsTopic, bootstrap, leaseMs, tell, detail }
    const { killedTerms } = await orAborted(play(stage), signal)
    return await verdict(bootstrap, commandsTopic, { role, writes: cast.writes, killedTerms })
  } finally {
    await cast.end()
    await observer.close()
  }
}

/** Reads the log without the library, and prints what the checker found. */
async function verdict(bootstrap: readonly string[], commandsTopic: string, run: Run): Promise<boolean> {
  const records = await readCommittedLog(bootstrap, commandsTopic)
  const { violations, committedByTerm, aborted, refusedAfterWaking } = check(records, run)
  tell('')
  tell(`Finally, the demo reads the topic '${commandsTopic}' without mandate.`)
  for (const [term, count] of committedByTerm) detail(`term ${term}: ${count} committed`)
  detail(`${aborted} aborted, which readers at isolation level read_committed skip`)
  detail(`${refusedAfterWaking} refused after waking`)
  for (const violation of violations) tell(`   VIOLATION: ${violation}`)
  if (violations.length === 0) {
    const confirmed = run.writes.filter(({ outcome }) => outcome === 'committed').length
    tell(`   Each of the ${confirmed} confirmed writes is there exactly once, and no refused write is.`)
    tell("   No former leader's write follows a write of its successor.")
  }
  return violations.length === 0
}

/** Removes the demo's topics from a cluster that is not its own. A failure is reported and does not change the exit code. */
async function removeTopics(brokers: readonly string[], topics: readonly string[]): Promise<void> {
  const admin = observerOf(brokers).admin()
  try {
    await admin.connect()
    const present = new Set(await admin.listTopics())
    await admin.deleteTopics({ topics: topics.filter((topic) => present.has(topic)) })
  } catch (error) {
    tell(`The topics ${topics.join(' and ')} could not be removed: ${readable(error)}`)
  } finally {
    await admin.disconnect()
  }
}

/** The kafkajs client of this process, which fails soon where there is no Kafka. */
function observerOf(brokers: readonly string[]): Kafka {
  return new Kafka({ clientId: 'observer', brokers: [...brokers], logLevel: logLevel.NOTHING, retry: { retries: 3 } })
}

/** Settles as `task`, or rejects with the signal's reason as soon as it aborts. */
async function orAborted<T>(task: Promise<T>, signal: AbortSignal): Promise<T> {
  signal.throwIfAborted()
  let onAbort: () => void = () => {}
  const aborted = new Promise<never>((_resolve, reject) => {
    onAbort = () => reject(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })
  })
  try {
    return await Promise.race([task, aborted])
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}

/** The error's message without stack frames, which a member's standard error may contain. */
function readable(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error)
  return message
    .split('\n')
    .filter((line) => !/^\s+at /.test(line))
    .join('\n')
}

/** Ends the process on an unknown argument. */
function readArguments(): { readonly startsKafka: boolean; readonly isVerbose: boolean } {
  const flag = { type: 'boolean', default: false } as const
  try {
    const { values } = parseArgs({ options: { kafka: flag, verbose: flag } })
    return { startsKafka: values.kafka, isVerbose: values.verbose }
  } catch (error) {
    console.log(`FAILED: ${readable(error)}. The demo takes --kafka and --verbose.`)
    return process.exit(1)
  }
}

const interruption = new AbortController()
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(name, () => interruption.abort(new Error(`Stopped by ${name}`)))
}
try {
  const held = await demo(interruption.signal)
  tell('')
  tell(held ? 'All checks passed.' : 'FAILED: the topic does not hold what was promised.')
  if (!isVerbose) tell('For the details of each step, run: npm run demo -- --verbose')
  process.exitCode = held ? 0 : 1
} catch (error) {
  tell('')
  tell(`FAILED: ${readable(error)}`)
  process.exitCode = 1
}
