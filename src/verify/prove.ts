/**
 * Stages what safety rests on (I1, newest epoch; I3, own token) on a scratch role and topic, and judges the broker's
 * responses.
 *
 * A proof fails only by a response that breaks the rule. Whatever else stops it leaves it `untried`.
 */
import { badValueError } from '../base/config-errors.js'
import { isCoordinationError, thrownMessage } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import { fleetTopic } from '../format/fleet/topic.js'
import { parseRole } from '../format/names.js'
import { notesTopic } from '../format/notes/topic.js'
import { type Deadline, isPast, pause } from '../kafka/requests/deadline.js'
import type { ProducerIdAndEpoch } from '../kafka/requests/epoch-bump.js'
import { dispositionOf, isOutOfSequence, kafkaErrorName } from '../kafka/requests/error-table.js'
import { isOperatingFailure, OperatingFailure } from '../kafka/requests/failures.js'
import { isTopicName } from '../options/settings.js'
import type { Services } from '../services/services.js'
import { type CommittedView, type Reply, ScratchRole, scratchTransactionTimeoutMs } from './scratch-role.js'
import { ScratchTopic, scratchWord, unfitTopic } from './scratch-topic.js'

const claims = {
  'fenced-produce': "a deposed writer's Produce is refused",
  'fenced-add-partitions': "a deposed writer's AddPartitionsToTxn is refused",
  'fenced-commit': "a deposed writer's EndTxn is refused",
  'aborted-unseen': 'its open transaction is aborted, and no read_committed reader sees it',
  'conditional-mint': 'a conditional epoch bump (InitProducerId) succeeds only with the current epoch',
  'append-time': 'the broker sets append times',
} as const

type ProofCode = keyof typeof claims

interface ProofObstacle {
  readonly found: string
  /** The permission that is missing, such as `Write on topic 'a'`. */
  readonly permission?: string
}

interface Verdict extends ProofObstacle {
  readonly verdict: 'passed' | 'failed' | 'untried'
}

export interface Proof extends Verdict {
  readonly code: ProofCode
  readonly claim: string
}

/** A topic or transaction that the clean-up could not remove. */
export interface ScratchLeftover extends ProofObstacle {
  readonly leftover: 'topic' | 'transaction'
  readonly name: string
  readonly remedy: string
}

export interface ProofReport {
  readonly scratch: { readonly role: string; readonly topic: string }
  readonly proofs: readonly Proof[]
  readonly leftovers: readonly ScratchLeftover[]
}

export interface ProveOptions {
  readonly scratchPrefix?: string
  readonly scratchTopic?: string
  /** For the proofs. The clean-up has its own time. */
  readonly timeoutMs: number
}

/** For each of the two steps of the clean-up. */
const cleanUpMs = 8_000
/** How long a reader waits for a marker whose transaction has ended. */
const markerTimeoutMs = 5_000
const rereadMs = 50
/** How often a broker looks for transactions that have timed out, by default. */
const abortIntervalMs = 10_000

/** Chooses the names, which are random so that they are nobody else's. @throws `CONFIG`. */
export function scratchNames({ runtime, settings }: Services, options: ProveOptions): ProofReport['scratch'] {
  const { scratchPrefix = '', scratchTopic } = options
  const role = `${scratchPrefix}${scratchWord}-${Buffer.from(runtime.randomBytes(6)).toString('hex')}`
  const topic = scratchTopic ?? role
  if (scratchTopic === undefined && !isTopicName(topic)) {
    throw badValueError('--scratch-prefix', scratchPrefix, 'at most 223 of a-z A-Z 0-9 . _ -, or --scratch-topic too')
  }
  if (!isTopicName(topic)) throw unfitTopic(topic, '1 to 249 of a-z A-Z 0-9 . _ -')
  const own = [settings.topic, fleetTopic(settings.topic), notesTopic(settings.topic)]
  if (scratchTopic?.startsWith('__') || own.includes(topic)) {
    throw unfitTopic(topic, 'a topic that serves nothing else, and whose name does not begin with __')
  }
  return { role: parseRole(role), topic }
}

/**
 * Cleans up in any case. The signal ends the proofs only.
 *
 * @throws `CONFIG` for a scratch topic that must not be used; `UNAUTHORIZED` if the credentials are refused.
 */
export async function prove(
  { runtime, cluster }: Services,
  scratch: ProofReport['scratch'],
  options: ProveOptions,
  signal: AbortSignal,
): Promise<ProofReport> {
  const within = (ms: number): Deadline => ({ expiresAt: runtime.monotonicNow() + ms })
  const deadline = { ...within(options.timeoutMs), unknownTopicMs: options.timeoutMs, signal }
  const topic = new ScratchTopic(cluster, scratch.topic, options.scratchTopic !== undefined)
  const role = new ScratchRole(cluster, scratch.role, scratch.topic, deadline)
  const leftovers: ScratchLeftover[] = []
  let proofs: readonly Proof[]
  try {
    proofs = await stageProofs(runtime, role, topic, deadline)
  } finally {
    // The transaction goes first: its marker needs the topic.
    await role.abortTransaction(within(cleanUpMs)).catch((error: unknown) => {
      const remedy = `none is needed: the broker aborts it after its timeout of ${scratchTransactionTimeoutMs / 1_000} s`
      leftovers.push({ leftover: 'transaction', name: role.name, ...obstacleOf(error), remedy })
    })
    await topic.remove(within(cleanUpMs)).catch((error: unknown) => {
      const remedy = `kafka-topics.sh --bootstrap-server BROKER --delete --if-exists --topic ${topic.name}`
      leftovers.push({ leftover: 'topic', name: topic.name, ...obstacleOf(error), remedy })
    })
  }
  return { scratch, proofs, leftovers }
}

async function stageProofs(
  runtime: Runtime,
  role: ScratchRole,
  topic: ScratchTopic,
  deadline: Deadline,
): Promise<readonly Proof[]> {
  const verdicts = new Map<ProofCode, Verdict>()
  const all = Object.keys(claims) as ProofCode[]
  await attempt(all, async () => {
    const { idAndEpoch } = await role.must(role.bump())
    const needTopic = all.filter((code) => code !== 'conditional-mint')
    await attempt(needTopic, () => stageTakeover(idAndEpoch))
    await judge('conditional-mint', () => conditionalBump())
  })
  return all.map((code) => ({
    code,
    claim: claims[code],
    ...(verdicts.get(code) ?? { verdict: 'untried', found: 'the test ended before this step' }),
  }))

  async function stageTakeover(old: ProducerIdAndEpoch): Promise<void> {
    await topic.open(deadline)
    // A broker that refuses or hides everything must not pass.
    await role.must(role.addPartition(old))
    const { offset: first } = await role.must(role.produce(old, 0, 'committed'))
    await role.must(role.commit(old))
    await judge('append-time', () => appendTime(first))
    await judge('aborted-unseen', () => outwaitEarlierRun(first))

    await role.must(role.addPartition(old))
    const { offset: open } = await role.must(role.produce(old, 1, 'open'))
    await judge('aborted-unseen', async () => leak(await readPast(first, first), 'while it was open'))

    const { idAndEpoch: successor } = await role.must(role.bump())
    // Until the successor writes, only the abort marker can have told the partition of the new epoch.
    await judge('fenced-produce', async () => {
      const verdict = await staleProduce(old)
      return verdict.verdict === 'passed' ? undefined : verdict
    })
    await judge('aborted-unseen', async () => {
      const view = await readPast(first, open, true)
      if (view.lastStableOffset > open) return leak(view, 'after the takeover')
      return failed(`it still held back readers ${markerTimeoutMs / 1_000} s after the takeover`)
    })

    // Without an open transaction, a broker that ignores epochs would refuse these requests too.
    await role.must(role.addPartition(successor))
    await judge('fenced-produce', () => staleProduce(old))
    await judge('fenced-add-partitions', async () => fenced(await role.addPartition(old)))
    const { offset: last } = await role.must(role.produce(successor, 0, 'successor'))
    await judge('fenced-commit', async () => fenced(await role.commit(old)))
    await role.must(role.commit(successor))
    await judge('aborted-unseen', async () => {
      const view = await readPast(first, last)
      if (!view.seen.has('committed') || !view.seen.has('successor')) return failed('a committed record was not read')
      return leak(view, "after the successor's commit") ?? passed('only the committed records were read')
    })
  }

  async function staleProduce(old: ProducerIdAndEpoch): Promise<Verdict> {
    const reply = await role.produce(old, 2, 'stale')
    // A broker that ignores the epoch may still begin the sequence anew at the abort marker.
    return fenced(isOutOfSequence(reply.errorCode) ? await role.produce(old, 0, 'stale') : reply)
  }

  function fenced(reply: Reply): Verdict {
    const disposition = dispositionOf(reply.api, reply.errorCode)
    if (disposition === 'ok') return failed(`${reply.api} was accepted under the old epoch`)
    if (disposition !== 'fenced' && disposition !== 'check-fence') throw role.refusal(reply)
    return passed(`${reply.api} answered ${kafkaErrorName(reply.errorCode)}`)
  }

  /** Runs without an open transaction, because during one the broker ignores the expected epoch (I3, own token). */
  async function conditionalBump(): Promise<Verdict> {
    const bump = async (expected: ProducerIdAndEpoch): Promise<ProducerIdAndEpoch | undefined> => {
      const reply = await role.bump(expected)
      if (dispositionOf(reply.api, reply.errorCode) === 'fenced') return undefined
      if (reply.errorCode !== 0) throw role.refusal(reply)
      return reply.idAndEpoch
    }
    const { idAndEpoch: own } = await role.must(role.bump())
    const sealed = await bump(own)
    if (sealed === undefined) return failed('the current epoch was refused')
    if (isSame(sealed, own)) return failed('the epoch did not rise')
    const repeated = await bump(own)
    if (repeated !== undefined && !isSame(repeated, sealed)) return failed('a retry raised the epoch again')
    const { idAndEpoch: rival } = await role.must(role.bump())
    if ((await bump(sealed)) !== undefined) return failed('the old epoch was accepted after another producer bumped it')
    if ((await bump(rival)) === undefined) return failed('a refused epoch bump fenced the leader')
    return passed('the current epoch was raised once, and an old one was refused')
  }

  async function appendTime(offset: bigint): Promise<Verdict> {
    const { logAppendTime, maxTimestamp } = await role.batchAt(offset)
    if (logAppendTime && maxTimestamp > 0n && maxTimestamp !== role.sentTime) {
      return passed("a record has the broker's time in place of the producer's")
    }
    const setting = 'message.timestamp.type=LogAppendTime'
    if (logAppendTime || (await topic.wantsAppendTime(deadline))) {
      return failed(`a record has no broker timestamp, despite ${setting}`)
    }
    throw new OperatingFailure(`topic '${topic.name}' is not known to have ${setting}`)
  }

  /** A killed run may have left a transaction open on a lent topic. The later proofs keep some of the time. */
  async function outwaitEarlierRun(first: bigint): Promise<undefined> {
    const abortedAt = runtime.monotonicNow() + scratchTransactionTimeoutMs + abortIntervalMs
    const until = { expiresAt: Math.min(abortedAt, deadline.expiresAt - markerTimeoutMs) }
    while (!isPast(runtime, until) && (await role.readCommitted(first)).lastStableOffset < first) {
      await pause(runtime, rereadMs, deadline)
    }
  }

  /** Reads until `offset` is stable. If `mayStay`, also returns a view that is held back at exactly that offset. */
  async function readPast(from: bigint, offset: bigint, mayStay = false): Promise<CommittedView> {
    const until = { expiresAt: runtime.monotonicNow() + markerTimeoutMs }
    for (;;) {
      const isLast = isPast(runtime, until)
      const view = await role.readCommitted(from)
      if (view.lastStableOffset > offset || (isLast && mayStay && view.lastStableOffset === offset)) return view
      if (isLast)
        throw new OperatingFailure(`an open transaction holds back readers at offset ${view.lastStableOffset}`)
      await pause(runtime, rereadMs, deadline)
    }
  }

  /** Takes the next step of a proof that has no verdict yet. A step without a verdict leaves it to a later one. */
  async function judge(code: ProofCode, step: () => Promise<Verdict | undefined>): Promise<void> {
    if (verdicts.has(code)) return
    await attempt([code], async () => {
      const verdict = await step()
      if (verdict !== undefined) verdicts.set(code, verdict)
    })
  }

  async function attempt(codes: readonly ProofCode[], step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      const { signal } = deadline
      if (!isOperatingFailure(error) && !(signal?.aborted && error === signal.reason)) throw error
      if (isCoordinationError(error, 'CONFIG') && error.option !== 'transactionTimeoutMs') throw error
      const isLogInRefused = isCoordinationError(error, 'UNAUTHORIZED') && error.kafkaCode === undefined
      if (isLogInRefused && !role.hasResponse) throw error
      for (const code of codes) {
        if (!verdicts.has(code)) verdicts.set(code, { verdict: 'untried', ...obstacleOf(error) })
      }
    }
  }
}

function obstacleOf(error: unknown): ProofObstacle {
  const found = thrownMessage(error)
  if (!isCoordinationError(error, 'UNAUTHORIZED') || error.kafkaCode === undefined) return { found }
  return { found, permission: `${error.operation} on ${error.resource}` }
}

function leak({ seen }: CommittedView, when: string): Verdict | undefined {
  return seen.has('open') ? failed(`its record was read ${when}`) : undefined
}

function passed(found: string): Verdict {
  return { verdict: 'passed', found }
}

function failed(found: string): Verdict {
  return { verdict: 'failed', found }
}

function isSame(a: ProducerIdAndEpoch, b: ProducerIdAndEpoch): boolean {
  return a.producerId === b.producerId && a.producerEpoch === b.producerEpoch
}
