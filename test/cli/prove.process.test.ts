/** `mandate doctor --prove` on dev brokers that break one rule, refuse a request, or hang. */
import { describe, expect, type TestContext, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { refusalOf } from '../../src/testing/memory/refusal.js'
import type { ServedOutcome, ServedRequest, ServedResponse } from '../../src/testing/memory/served.js'
import { respond, ScriptedServing } from '../testing/dev-broker/scripted-serving.js'
import { mandate, startMandate } from './mandate.js'
import { committedKeys, each, proofCodes, proveOn, reportOf, topicsOf } from './proofs.js'

type Serve = (request: ServedRequest) => Promise<ServedOutcome>
/** Responds in place of the sound broker `serve`, or leaves the request to it by returning undefined. */
type Fault = (
  request: ServedRequest,
  serve: Serve,
  cluster: MemoryCluster,
) => ServedOutcome | Promise<ServedOutcome> | undefined

const coordination = '__coordination_state'
const topicsAtStart = ['__consumer_offsets', coordination, '__transaction_state', 'lent']
const needTopic = proofCodes.filter((code) => code !== 'conditional-mint')
const silence: ServedOutcome = { kind: 'silence' }

interface Staged {
  readonly brokers: readonly string[]
  readonly cluster: MemoryCluster
  readonly asked: () => readonly ServedRequest[]
}

async function brokerWith({ onTestFinished }: TestContext, ...faults: readonly Fault[]): Promise<Staged> {
  const cluster = new MemoryCluster({ brokers: 1 })
  cluster.createTopic(coordination, { partitions: 1, configs: { 'cleanup.policy': 'compact' } })
  cluster.createTopic('lent', { partitions: 2, configs: { 'message.timestamp.type': 'LogAppendTime' } })
  const serving = new ScriptedServing(({ nodeId, request, ...context }) => {
    const serve: Serve = (sent) => cluster.serve(nodeId, sent, context)
    for (const fault of faults) {
      const outcome = fault(request, serve, cluster)
      if (outcome !== undefined) return outcome
    }
    return serve(request)
  })
  const broker = await startDevBroker({ cluster: serving })
  onTestFinished(() => broker.close())
  return { brokers: broker.bootstrap, cluster, asked: () => serving.asked.map(({ request }) => request) }
}

function epochOf(cluster: MemoryCluster, id: string | null): number {
  return cluster.transactionalId(id ?? '')?.producerEpoch ?? -1
}

/** The coordinator takes any epoch for the current one. */
function ignoresEpoch(api: 'AddPartitionsToTxn' | 'EndTxn'): Fault {
  return (request, serve, cluster) =>
    request.api === api ? serve({ ...request, producerEpoch: epochOf(cluster, request.transactionalId) }) : undefined
}

/** The partition appends a batch of an old epoch, if `accepts` says so. Otherwise it responds with `errorCode`. */
function appendsStale(accepts: (sequence: number, state?: string) => boolean = () => true, errorCode = 47): Fault {
  return (request, serve, cluster) => {
    if (request.api !== 'Produce') return undefined
    const { topic = '', partitions: [first] = [] } = request.topics[0] ?? {}
    if (first === undefined || first.batch.producerEpoch === epochOf(cluster, request.transactionalId)) return undefined
    const { state } = cluster.transactionalId(request.transactionalId ?? '') ?? {}
    if (!accepts(first.batch.baseSequence, state)) return respond(refusalOf(request, errorCode))
    const batch = { ...first.batch, producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false }
    return serve({ ...request, transactionalId: null, topics: [{ topic, partitions: [{ ...first, batch }] }] })
  }
}

type Fetched = ServedResponse<'Fetch'>['topics'][number]['partitions'][number]

function fetches(change: (partition: Fetched, isolation: number) => Partial<Fetched>): Fault {
  return (request, serve) => {
    if (request.api !== 'Fetch') return undefined
    return serve(request).then((outcome) => {
      if (outcome.kind !== 'response') return outcome
      const response = outcome.response as ServedResponse<'Fetch'>
      const topics = response.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map((partition) => ({ ...partition, ...change(partition, request.isolation) })),
      }))
      return respond({ ...response, topics })
    })
  }
}

/** A takeover commits the open transaction. */
const commitsAtTakeover: Fault = (request, serve, cluster) => {
  if (request.api !== 'InitProducerId') return undefined
  const transactionalId = request.transactionalId ?? ''
  const held = cluster.transactionalId(transactionalId)
  if (held?.state !== 'Ongoing') return undefined
  const { producerId, producerEpoch } = held
  return serve({ api: 'EndTxn', transactionalId, producerId, producerEpoch, committed: true }).then(() =>
    serve(request),
  )
}

function conditionalBumps(
  fault: (request: ServedRequest<'InitProducerId'>, isCurrent: boolean, serve: Serve) => ReturnType<Fault>,
): Fault {
  return (request, serve, cluster) => {
    if (request.api !== 'InitProducerId' || request.producerId < 0n) return undefined
    return fault(request, request.producerEpoch === epochOf(cluster, request.transactionalId), serve)
  }
}

function refuses(api: ServedRequest['api'], errorCode: number): Fault {
  return (request) => (request.api === api ? respond(refusalOf(request, errorCode)) : undefined)
}

function isOpenRecord(request: ServedRequest): boolean {
  return request.api === 'Produce' && request.topics[0]?.partitions[0]?.batch.baseSequence === 1
}

const plain = { producerId: -1n, producerEpoch: -1 }
/** The first transaction has offset 0 and its marker 1. */
const openOffset = 2n

const broken: readonly (readonly [string, Fault, string, string])[] = [
  ['appends under a stale epoch', appendsStale(), 'fenced-produce', 'accepted'],
  [
    'appends under a stale epoch from sequence 0',
    appendsStale((sequence) => sequence === 0, 45),
    'fenced-produce',
    'accepted',
  ],
  [
    "appends under a stale epoch in the successor's transaction",
    appendsStale((_, state) => state === 'Ongoing'),
    'fenced-produce',
    'accepted',
  ],
  [
    'appends under a stale epoch between transactions',
    appendsStale((_, state) => state !== 'Ongoing'),
    'fenced-produce',
    'accepted',
  ],
  ['adds partitions under a stale epoch', ignoresEpoch('AddPartitionsToTxn'), 'fenced-add-partitions', 'accepted'],
  ['commits under a stale epoch', ignoresEpoch('EndTxn'), 'fenced-commit', 'accepted'],
  ['commits at a takeover', commitsAtTakeover, 'aborted-unseen', 'read after the takeover'],
  [
    'names no aborted transactions',
    fetches(() => ({ abortedTransactions: [] })),
    'aborted-unseen',
    'read after the takeover',
  ],
  [
    'ignores the isolation level',
    (request, serve) => (request.api === 'Fetch' ? serve({ ...request, isolation: 0 }) : undefined),
    'aborted-unseen',
    'read while it was open',
  ],
  [
    'leaves the transaction open in the partition',
    fetches(({ batches, lastStableOffset }) => ({
      batches: batches.filter(({ baseOffset }) => baseOffset < openOffset),
      lastStableOffset: lastStableOffset < openOffset ? lastStableOffset : openOffset,
    })),
    'aborted-unseen',
    'held back',
  ],
  [
    'hides committed records',
    fetches(({ batches }, isolation) => ({ batches: batches.filter(({ control }) => isolation === 0 || control) })),
    'aborted-unseen',
    'a committed record was not read',
  ],
  [
    'ignores the expected epoch',
    conditionalBumps((request, _, serve) => serve({ ...request, ...plain })),
    'conditional-mint',
    'a retry raised the epoch again',
  ],
  [
    'refuses every expected epoch',
    conditionalBumps((request) => respond(refusalOf(request, 90))),
    'conditional-mint',
    'current epoch was refused',
  ],
  [
    'returns the expected epoch',
    conditionalBumps((request) => respond({ ...request, errorCode: 0 })),
    'conditional-mint',
    'did not rise',
  ],
  [
    "hands the rival's epoch to a stale one",
    conditionalBumps((request, isCurrent) =>
      isCurrent ? undefined : respond({ ...request, errorCode: 0, producerEpoch: request.producerEpoch + 1 }),
    ),
    'conditional-mint',
    'after another producer bumped it',
  ],
  [
    'raises the epoch at a bump that it refuses',
    conditionalBumps((request, isCurrent, serve) =>
      isCurrent ? undefined : serve({ ...request, ...plain }).then(() => respond(refusalOf(request, 90))),
    ),
    'conditional-mint',
    'fenced the leader',
  ],
  [
    'ignores message.timestamp.type',
    (request, serve) => {
      if (request.api !== 'CreateTopics') return undefined
      return serve({ ...request, configs: new Map([...request.configs, ['message.timestamp.type', 'CreateTime']]) })
    },
    'append-time',
    'no broker timestamp',
  ],
  [
    "marks the producer's time as its own",
    fetches(({ batches }) => ({ batches: batches.map((batch) => ({ ...batch, maxTimestamp: batch.baseTimestamp })) })),
    'append-time',
    'no broker timestamp',
  ],
]

describe.concurrent('a broken broker', () => {
  test.for(broken)('that %s fails that proof alone', async ([, fault, failing, found], context) => {
    const { brokers } = await brokerWith(context, fault)
    const { unpassed, code, proofs, leftovers, stdout } = await proveOn(brokers)
    expect({ unpassed, code, leftovers }, stdout).toEqual({
      unpassed: { [failing]: 'failed' },
      code: 11,
      leftovers: [],
    })
    expect(proofs.find(({ verdict }) => verdict === 'failed')?.found).toContain(found)
    expect((await topicsOf(brokers)).toSorted()).toEqual(topicsAtStart)
  })

  test('that accepts a stale epoch everywhere fails three proofs, also in the table', async (context) => {
    const faults = [appendsStale(), ignoresEpoch('AddPartitionsToTxn'), ignoresEpoch('EndTxn')]
    const { brokers } = await brokerWith(context, ...faults)
    const { code, stdout } = await mandate(['doctor', '--prove', '-b', brokers.join(), '-o', 'table'])
    expect(stdout.match(/(?<=^FAILED +)[\w-]+/gm)).toEqual(proofCodes.slice(0, 3))
    expect(stdout.match(/(?<=^PASSED +)[\w-]+/gm)).toEqual(proofCodes.slice(3))
    expect(code).toBe(11)
  })
})

describe.concurrent('a sound broker', () => {
  test('passes if it fences with 47, and is asked only about scratch names', async (context) => {
    const with47: Fault = (request, serve, cluster) => {
      if (!('producerEpoch' in request) || request.producerEpoch < 0) return undefined
      return request.producerEpoch < epochOf(cluster, request.transactionalId)
        ? respond(refusalOf(request, 47))
        : serve(request)
    }
    const { brokers, asked } = await brokerWith(context, with47)
    const { unpassed, code, scratch, stdout } = await proveOn(brokers, ['--scratch-prefix', 'team.'])
    expect({ unpassed, code }, stdout).toEqual({ unpassed: {}, code: 0 })
    expect(stdout).not.toContain('(90)')
    expect(scratch.role).toMatch(/^team\.mandate-prove-[0-9a-f]{12}$/)
    const names = asked()
      .filter(({ api }) => api !== 'Metadata' && api !== 'DescribeConfigs')
      .flatMap((request) => [
        ...('transactionalId' in request ? [request.transactionalId] : []),
        ...('topic' in request ? [request.topic] : []),
        ...('topics' in request
          ? (request.topics ?? []).map((one) => (typeof one === 'string' ? one : one.topic))
          : []),
      ])
    expect(new Set(names)).toEqual(new Set([scratch.role]))
  })

  test('that refuses the setting for append times leaves that proof untried', async (context) => {
    const { brokers } = await brokerWith(context, (request) =>
      request.api === 'CreateTopics' && request.configs.has('message.timestamp.type')
        ? respond(refusalOf(request, 44))
        : undefined,
    )
    expect(await proveOn(brokers)).toMatchObject({ unpassed: { 'append-time': 'untried' }, code: 10, leftovers: [] })
  })

  test('whose response to a commit is lost fails no proof', async (context) => {
    let commits = 0
    const { brokers } = await brokerWith(context, (request, serve) =>
      request.api === 'EndTxn' && ++commits === 1 ? serve(request).then(() => ({ kind: 'close' })) : undefined,
    )
    const { unpassed, code } = await proveOn(brokers)
    expect({ unpassed, code }).toEqual({ unpassed: each(needTopic, 'untried'), code: 10 })
  })
})

describe.concurrent('the clean-up', () => {
  test('names a topic that the cluster does not delete', async (context) => {
    const { brokers } = await brokerWith(context, refuses('DeleteTopics', 73))
    const { unpassed, code, leftovers, scratch } = await proveOn(brokers)
    expect({ unpassed, code }).toEqual({ unpassed: {}, code: 10 })
    const [found, remedy] = [/TOPIC_DELETION_DISABLED/, `--topic ${scratch.topic}`].map((text) =>
      expect.stringMatching(text),
    )
    expect(leftovers).toEqual([{ leftover: 'topic', name: scratch.topic, found, remedy }])
  })

  test('neither uses nor deletes a topic that somebody else made under its name', async (context) => {
    const { brokers, cluster } = await brokerWith(context, (request, _, cluster) => {
      if (request.api === 'CreateTopics')
        cluster.createTopic(request.topic, { configs: { 'cleanup.policy': 'compact' } })
      return undefined
    })
    const { unpassed, scratch } = await proveOn(brokers)
    expect(unpassed).toEqual(each(needTopic, 'untried'))
    expect(await topicsOf(brokers)).toContain(scratch.topic)
    expect(cluster.batches(scratch.topic, 0)).toEqual([])
  })

  test('deletes a topic whose creation got no response', async (context) => {
    const { brokers } = await brokerWith(context, (request, serve) =>
      request.api === 'CreateTopics' ? serve(request).then(() => ({ kind: 'close' })) : undefined,
    )
    const { code, scratch } = await proveOn(brokers)
    expect(code).toBe(0)
    expect(await topicsOf(brokers)).not.toContain(scratch.topic)
  })

  test('aborts the transaction after a refusal', async (context) => {
    const { brokers } = await brokerWith(context, refuses('EndTxn', 42))
    const { unpassed, leftovers } = await proveOn(brokers, ['--scratch-topic', 'lent'])
    expect({ unpassed, leftovers }).toEqual({ unpassed: each(needTopic, 'untried'), leftovers: [] })
    expect(await committedKeys(brokers, 'lent')).toEqual([])
  })

  test.for([[[]], [['--scratch-topic', 'lent']]])(
    'follows Ctrl-C in an open transaction, with %j',
    async ([flags], context) => {
      const [isOpen, hasNoticed] = [deferred<void>(), deferred<void>()]
      const { brokers, cluster } = await brokerWith(context, (request, serve) => {
        if (!isOpenRecord(request)) return undefined
        isOpen.resolve()
        return serve(request).then((outcome) => hasNoticed.promise.then(() => outcome))
      })
      const running = startMandate(['doctor', '--prove', '-b', brokers.join(), ...(flags ?? [])])
      await isOpen.promise
      running.process.stderr?.once('data', () => hasNoticed.resolve())
      running.process.kill('SIGINT')
      const { signal, unpassed, leftovers, scratch, stderr } = reportOf(await running.finished)
      const unreached = each(proofCodes.slice(0, -1), 'untried')
      expect({ signal, unpassed, leftovers }).toEqual({ signal: 'SIGINT', unpassed: unreached, leftovers: [] })
      expect(stderr).toContain(scratch.role)
      expect(cluster.transactionalId(scratch.role)?.state).toBe('Empty')
      expect((await topicsOf(brokers)).toSorted()).toEqual(topicsAtStart)
      if (scratch.topic === 'lent') expect(await committedKeys(brokers, 'lent')).toEqual([`${scratch.role} committed`])
    },
  )

  test('ends on a cluster that hangs, and names what is left', async (context) => {
    let hangsSince: number | undefined
    const { brokers } = await brokerWith(context, (request) => {
      if (isOpenRecord(request)) hangsSince ??= performance.now()
      return hangsSince === undefined ? undefined : silence
    })
    const { unpassed, leftovers, code, scratch } = await proveOn(brokers, ['--timeout-ms', '10000'])
    expect(performance.now() - (hangsSince ?? Number.NaN)).toBeLessThan(60_000)
    expect({ unpassed, code }).toEqual({ unpassed: each(proofCodes.slice(0, -1), 'untried'), code: 10 })
    expect(leftovers).toMatchObject([
      { leftover: 'transaction', name: scratch.role },
      { leftover: 'topic', name: scratch.topic },
    ])
  })
})

describe.concurrent('bad flags', () => {
  test.for([
    [['--scratch-topic', 'lent'], 'need --prove'],
    [['--prove', '--scratch-prefix', 'a/'], '--scratch-prefix is "a/"'],
    [['--prove', '--scratch-topic', 'missing'], 'a topic that exists'],
    [['--prove', '--scratch-topic', coordination], 'serves nothing else'],
    [['--prove', '--topic', 'own', '--scratch-topic', 'own_fleet'], 'serves nothing else'],
    [['--prove', '--scratch-topic', 'lent'], 'partition 1 has some'],
  ] as const)('%j end with 2, and nothing is written', async ([flags, message], context) => {
    const { brokers, cluster, asked } = await brokerWith(context)
    cluster.append('lent', 1, { records: [{ key: null, value: Buffer.from('order'), headers: [], timestamp: 1n }] })
    const { code, stderr } = await mandate(['doctor', '-b', brokers.join(), ...flags])
    expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining(message) })
    expect(asked().filter(({ api }) => /Produce$|Topics|Txn/.test(api))).toEqual([])
  })
})
